"""Recovery: after each fault is healed, every node answers again.

Recovery time starts when a fault's `stop` operation completes. That operation waits until a restarted program listens,
so the program's own start is added, if the cluster has measured it. The time ends when every node with clients has
answered a request that was sent after the heal. It includes any delay before a client sends its next request, because a
user would experience that delay too. Overlapping faults are treated as one fault that lasts until all of them are
healed, but a mild fault, such as a wrong clock, does not interrupt a measurement.

With the time limit `within`, a node violates the claim if it receives a request in the first half of the limit but
answers nothing within the limit. This rule applies only if requests continue without a new fault until the limit
expires. A pass needs the evidence that `checkers.liveness.deadlines` describes.

Without `within`, the claim is violated if a node received requests after the last heal and never answered. Final reads
count as such requests. With `within`, the same holds once such a request was sent after the limit had expired.

A node that is down at the end of the run violates the claim, whether or not it has clients: it could not restart after
a fault, or it exited after a fault and was not started again. A fault that was never healed prevents a pass.

A system that serves nothing through several heals has an outage, even if each fault began before the limit expired.

With `share`, one answer is not enough: see `checkers.liveness.served_share`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.findings import at
from splitbrain.checkers.failures.failures import Failure, failures, stopping_fault
from splitbrain.checkers.liveness.deadlines import missing_evidence
from splitbrain.checkers.liveness.first_answers import Asked
from splitbrain.checkers.liveness.heals import Stretch, measured_stretches
from splitbrain.checkers.liveness.interference import Interference
from splitbrain.checkers.liveness.served_share import Overloaded, ServedShare, Untested
from splitbrain.checkers.liveness.service_time import regular_answers
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import DURATION, OPERATION, SHARE_OR_PERCENTAGE, Share, Takes, declared, fraction
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.history.answers import NO_NODE, Answers
from splitbrain.harness.history.events import NO_RECOVERY
from splitbrain.harness.history.faults import Effect, FaultSpan, Status, fault_spans, load_end_ns
from splitbrain.harness.verdicts.coverage import CountsTrueRefusals
from splitbrain.harness.verdicts.crashes import crashes
from splitbrain.harness.verdicts.recovery import Collapse, collapses_until

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

WITNESSES_MAX = 8
"""Maximum number of unanswered operations included in an anomaly."""


class Recovery(CountsTrueRefusals):
    """Recovery: after each fault is healed, every node answers again.

    Args:
        within: time limit for answering after a heal, such as `5s`; by default, a node only has to answer eventually.
        of: the kind of operation that every node must answer, such as `write`; any kind by default.
        share: the part of its earlier service, such as 0.9, that the system must reach again and keep.
    """

    covered_by_invocations = True
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"recovery_s": ("worst_s",)}

    @declared("recovers")
    def __init__(
        self,
        *,
        within: Annotated[float | str | None, Takes(DURATION)] = None,
        of: Annotated[str | None, Takes(OPERATION)] = None,
        share: Annotated[Share | None, Takes(SHARE_OR_PERCENTAGE)] = None,
    ) -> None:
        self.share = None if share is None else fraction(share)
        if self.share == 0:
            raise UsageError("recovers: share must be above zero, such as 0.9")
        self.of = of
        self.within_s = None if within is None else duration_s(within)
        if self.within_s == 0:
            raise UsageError("recovers: within must be a duration above zero, such as 5s")

    def check(self, history: History, *, budget: Budget) -> Result:
        """Measures the recovery time after every heal.

        `stats` has `heals` (one object each), `measured`, `not_measured`, `worst_s`, `worst_node` and `worst_faults`.
        `worst_s_by_f` has the longest time until any node served each kind of operation. With the option `share`,
        the statistic `share` has the times until that share was served.
        """
        faults = [span for span in fault_spans(history) if span.status is not Status.SKIPPED]
        every = self._answers(history)
        answers = every.of(self.of) if self.of else every
        answered = self._first_answers(history, regular_answers(history, every), list(map(_until_launch, faults)))
        result = answered if self.share is None else self._with_share(history, answers, faults, answered, self.share)
        collapse = self._collapse(history, answers, faults)
        return result if collapse is None else _with_collapse(result, collapse)

    def _collapse(self, history: History, answers: Answers, faults: Sequence[FaultSpan]) -> Collapse | None:
        """Returns the first collapse that outlasted the load or the time limit."""
        for collapse in collapses_until(load_end_ns(history), answers, faults):
            is_overdue = self.within_s is not None and collapse.end_ns - collapse.healed_ns > self.within_s * 1e9
            if collapse.is_last or is_overdue:
                return collapse
        return None

    def _with_share(
        self, history: History, answers: Answers, faults: Sequence[FaultSpan], answered: Result, share: float
    ) -> Result:
        """Judges the share, and combines that result with `answered`, the result for the first answers."""
        try:
            served = ServedShare(history, answers, faults, share, self.within_s).result()
        except Untested as why:
            if _fails_anyway(answered, why, history, answers):
                return answered
            return Result(Verdict.INCONCLUSIVE, "recovers", (), answered.stats, str(why))
        result = replace(_decisive(answered, served, answers), stats={**answered.stats, "share": served.stats})
        if result.verdict is not Verdict.PASS:
            return result
        back_s = served.stats["worst_s"] + 1  # that time is rounded
        return replace(result, why=result.why + self._slower_kind(answered.stats["worst_s_by_f"], back_s))

    def _first_answers(self, history: History, every: Answers, faults: Sequence[FaultSpan]) -> Result:
        within_ns = None if self.within_s is None else round(self.within_s * 1e9)
        asked = Asked(every, self.of, Interference(faults, every.nodes), load_end_ns(history))
        recoveries = [_recovery(asked, stretch, within_ns) for stretch in measured_stretches(faults, asked.load_end_ns)]
        measured = [recovery for recovery in recoveries if recovery.seconds is not None]
        worst = max(measured, key=lambda recovery: recovery.seconds or 0.0, default=None)
        by_f = _worst_by_f(every, [recovery.stretch for recovery in recoveries], asked.load_end_ns)
        stats = {
            "heals": [recovery.to_json() for recovery in recoveries],
            "measured": len(measured),
            "not_measured": sum(recovery.seconds is None and not recovery.broken for recovery in recoveries),
            "worst_s": worst.seconds if worst else None,
            "worst_node": worst.node if worst else None,
            "worst_faults": list(worst.stretch.faults) if worst else [],
            "worst_s_by_f": by_f,
        }
        dead = down_at_the_end(history, faults, every)
        anomalies = [_dead(failure) for failure in dead.values()]
        anomalies += [self._anomaly(heal) for heal in recoveries if heal.broken and heal.node not in dead]
        if anomalies:
            return Result(Verdict.FAIL, "recovers", anomalies, stats, anomalies[0].message)
        if self.of is not None and self.of not in every.fs:
            why = f"no {self.of} operation was invoked; the history has {', '.join(sorted(every.fs)) or 'none'}"
            return Result(Verdict.INCONCLUSIVE, "recovers", (), stats, why)
        if worst is None:
            return Result(Verdict.INCONCLUSIVE, "recovers", (), stats, _nothing(recoveries))
        if missing := missing_evidence(faults, lambda healed_ns: asked.unconfirmed(healed_ns, within_ns)):
            return Result(Verdict.INCONCLUSIVE, "recovers", (), stats, missing)
        slowest = f"the slowest took {worst.seconds:.3f} s (node {worst.node})"
        why = f"{len(measured)} of {len(recoveries)} heals were measured, {slowest}"
        return Result(Verdict.PASS, "recovers", (), stats, why + self._slower_kind(by_f, worst.seconds or 0.0))

    def _slower_kind(self, by_f: Mapping[str, float], worst_s: float) -> str:
        """Names the slowest kind of operation, if the first answers give a misleading picture of it."""
        slowest = max(by_f, key=by_f.__getitem__, default=None)
        if self.of is not None or slowest is None or by_f[slowest] <= max(worst_s, self.within_s or 0.0):
            return ""
        return f"; but no {slowest} succeeded for {by_f[slowest]:.3f} s, which `of: {slowest}` would judge"

    def _anomaly(self, heal: _Recovery) -> Anomaly:
        what = "" if self.of is None else f" a {self.of}"
        if heal.seconds is None:
            answered = f"was not seen to answer{what} {'in time' if heal.has_answered else 'again'}"
        else:
            answered = f"answered{what} only after {heal.seconds:.3f} s"
        limit = "" if self.within_s is None else f"; required: within {self.within_s:g} s"
        message = f"after {', '.join(heal.stretch.faults)} was healed, node {heal.node} {answered}{limit}"
        return Anomaly(NO_RECOVERY, message, heal.ops, details=heal.to_json())


def _until_launch(fault: FaultSpan) -> FaultSpan:
    """Returns a fault that counts as healed when its programs were launched, and not when they began to listen."""
    if fault.healed_at_ns is None:
        return fault
    starts_ms = (evidence.measured.get("start_ms") for evidence in fault.nodes.values())
    start_ms = max((ms for ms in starts_ms if isinstance(ms, int | float)), default=0)
    return replace(fault, healed_at_ns=max(fault.healed_at_ns - round(start_ms * 1e6), fault.end_ns))


def _with_collapse(result: Result, collapse: Collapse) -> Result:
    """Adds a collapse to a violation. Any other result becomes an outage."""
    if result.verdict is not Verdict.FAIL:
        why = f"{collapse}. Repair the system, or raise the faults' `interval` if it only needs longer"
        return Result(Verdict.INCONCLUSIVE, "recovers", (), result.stats, why, is_outage=True)
    first, *others = result.anomalies
    first = replace(first, message=f"{first.message}; {collapse}")
    return replace(result, anomalies=[first, *others], why=first.message)


def _decisive(answered: Result, served: Result, answers: Answers) -> Result:
    """Returns the worse result. Of two that are equally bad, the share explains more, unless a node is down."""
    if _has_node_down(answered):
        return answered
    if not answers.nodes:  # there are no first answers to measure
        return served
    return served if served.verdict is Verdict.worst([answered.verdict, served.verdict]) else answered


def _fails_anyway(answered: Result, why: Untested, history: History, answers: Answers) -> bool:
    """Returns whether the first answers refute the claim, although the share could not be tested."""
    if answered.verdict is not Verdict.FAIL:
        return False
    return not isinstance(why, Overloaded) or _has_node_down(answered) or _is_silent_after_load(history, answers)


def _has_node_down(answered: Result) -> bool:
    return any(anomaly.details.get("down") for anomaly in answered.anomalies)


def _is_silent_after_load(history: History, answers: Answers) -> bool:
    """Returns whether a node served none of its final requests, which too high a load does not explain."""
    rows = answers.between(load_end_ns(history) + 1, None)
    return bool({answers.node[row] for row in rows} - {answers.node[row] for row in rows if answers.served[row]})


def down_at_the_end(history: History, faults: Sequence[FaultSpan], answers: Answers) -> dict[str, Failure]:
    """Returns the last failure of each node that failed after a fault had begun, and showed no sign of life since."""
    began_ns = min((span.injected_at_ns for span in faults), default=None)
    last = {one.node: one for one in failures(history, faults) if began_ns is not None and one.at_ns >= began_ns}
    down = {node: one for node, one in last.items() if not one.expected}
    if not down:
        return {}
    alive = [(crash.node, crash.up_ns) for crash in crashes(history)]
    alive += [(node, span.healed_at_ns) for node, one in down.items() for span in faults if _restarts(span, one)]
    served = (row for row in range(len(answers)) if answers.served[row] and answers.node[row] != NO_NODE)
    alive += {answers.nodes[answers.node[row]]: answers.invoked_ns[row] for row in served}.items()
    revived = {node for node, at_ns in alive if node in down and at_ns is not None and at_ns > down[node].at_ns}
    return {node: one for node, one in down.items() if node not in revived}


def _restarts(fault: FaultSpan, one: Failure) -> bool:
    """Returns whether healing `fault` starts the node of a failure. A start that led to the failure does not count."""
    if fault is one.after and one.attempt_ns is None:
        return False
    is_hit = one.node in fault.resolved.get("nodes", fault.nodes)
    return (is_hit and fault.has(Effect.RESTARTS)) or stopping_fault(one.node, one.at_ns, [fault]) is not None


def _dead(one: Failure) -> Anomaly:
    how = f"could not restart after {one.after.id}" if one.after else f"exited at {at(one.at_ns)}"
    details = {"node": one.node, "faults": [one.after.id] if one.after else [], "down": True}
    return Anomaly(
        NO_RECOVERY, f"node {one.node} {how}, and stayed down", (one.event,) * (one.event >= 0), None, details
    )


@dataclass(frozen=True, slots=True)
class _Recovery:
    """The recovery time after one heal.

    `node` is the node with the worst result. `seconds` is None if that node's recovery time could not be measured.
    """

    stretch: Stretch
    seconds: float | None
    node: str | None
    broken: bool = False
    why: str = ""
    ops: tuple[int, ...] = ()
    has_answered: bool = False

    def to_json(self) -> dict[str, Any]:
        healed = self.stretch.healed_ns / 1e9
        fields = {"faults": list(self.stretch.faults), "healed_s": healed, "seconds": self.seconds, "node": self.node}
        return fields | ({"why": self.why} if self.why else {})


def _recovery(asked: Asked, stretch: Stretch, within_ns: int | None) -> _Recovery:
    """Measures how each node recovered after one heal, and returns the worst result.

    A node that violates the claim ranks worst. Next come nodes whose recovery could not be measured, and then the
    slowest node.
    """
    recoveries = [_node(asked, node, stretch, within_ns) for node in asked.answers.nodes]
    if not recoveries:
        return _Recovery(stretch, None, None, why="no client is bound to a node")
    return max(recoveries, key=lambda recovery: (recovery.broken, recovery.seconds is None, recovery.seconds or 0.0))


def _node(asked: Asked, node: str, stretch: Stretch, within_ns: int | None) -> _Recovery:
    answers, healed_ns = asked.answers, stretch.healed_ns
    rows, answered_ns = asked.until_answered(node, healed_ns)
    # The final reads follow a pause, so they show that a node recovered, but not when.
    end_ns = max(stretch.end_ns, healed_ns + (within_ns or 0)) if stretch.last else stretch.end_ns
    is_timed = answered_ns is not None and (answers.invoked_ns[rows[-1]] if stretch.last else answered_ns) <= end_ns
    seconds = round((answered_ns - healed_ns) / 1e9, 6) if answered_ns is not None and is_timed else None
    if answered_ns is not None and is_timed and (within_ns is None or answered_ns - healed_ns <= within_ns):
        return _Recovery(stretch, seconds, node)
    if asked.is_violated(rows, answered_ns, healed_ns, within_ns):
        witnesses = [row for row in rows if not answers.served[row]] or rows
        ops = tuple(answers.index[row] for row in witnesses[:WITNESSES_MAX])
        return _Recovery(stretch, seconds, node, broken=True, ops=ops, has_answered=answered_ns is not None)
    was_asked = bool(rows) and answers.invoked_ns[rows[0]] < stretch.end_ns
    if was_asked and is_timed and asked.interference.during(healed_ns, answered_ns or healed_ns):
        return _Recovery(stretch, seconds, node)
    return _Recovery(stretch, None, node, why=f"{node} {_unmeasured(stretch, was_asked, is_timed)}")


def _worst_by_f(answers: Answers, after_heals: Sequence[Stretch], load_end_ns: int) -> dict[str, float]:
    """Returns, for each kind of operation that failed after a heal, the longest time until it was served.

    If it was not served before the next fault or the end of the load, the time until then counts.
    """
    worst: dict[str, float] = {}
    for stretch in after_heals:
        end_ns = min(stretch.end_ns, load_end_ns)
        served_ns: dict[int, int] = {}
        failed: set[int] = set()
        for row in answers.between(stretch.healed_ns, end_ns):
            if answers.served[row]:
                served_ns.setdefault(answers.f[row], answers.completed_ns[row])
            elif answers.f[row] not in served_ns:
                failed.add(answers.f[row])
        for f in sorted(failed):
            seconds = round((served_ns.get(f, end_ns) - stretch.healed_ns) / 1e9, 6)
            worst[answers.fs[f]] = max(worst.get(answers.fs[f], 0.0), seconds)
    return worst


def _unmeasured(stretch: Stretch, asked: bool, answered: bool) -> str:
    if stretch.end_ns == stretch.healed_ns:
        return "was healed when the load had ended"
    if not asked:
        return "received no request before the next fault"
    late = "received its first request too late for a measurement"
    return late if answered else "had not answered when the next fault began or the load ended"


def _nothing(recoveries: Sequence[_Recovery]) -> str:
    if not recoveries:
        return "no heal was followed by a period without faults"
    reasons = ", ".join(dict.fromkeys(one.why for one in recoveries if one.why))
    return f"none of {len(recoveries)} heals could be measured: {reasons}"
