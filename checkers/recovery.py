"""Recovery: after each fault is healed, every node answers again.

Recovery time starts when a fault's `stop` operation completes. It ends when every node with clients has answered a
request that was sent after the heal. This time includes any delay before a client sends its next request, because a
user would experience that delay too. Overlapping faults are treated as one fault that lasts until all of them are
healed.

With the time limit `within`, a node violates the claim if it receives a request in the first half of the limit but
answers nothing within the limit. This rule applies only if the load continues without a new fault until the limit
expires. If a node received no request in time, the heal is not measured.

Without `within`, the claim is violated if a node received requests after the last heal and never answered. Final reads
count as such requests. With `within`, the same holds once such a request was sent after the limit had expired.

A node that is down at the end of the run violates the claim, whether or not it has clients: it could not restart after
a fault, or it exited after a fault and was not started again. A fault that was never healed prevents a pass.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.failures import Failure, failures, stopping_fault
from splitbrain.checkers.findings import at
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status, load_end_ns, spans
from splitbrain.harness.contracts.observations import NO_RECOVERY
from splitbrain.harness.contracts.option_signatures import DURATION, Takes, declared
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.answers import NO_NODE, OPEN, Answers, client_answers
from splitbrain.harness.running.execution.watchdog import crashes

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

WITNESSES_MAX = 8
"""Maximum number of unanswered operations included in an anomaly."""


class Recovery:
    """Recovery: after each fault is healed, every node answers again.

    Args:
        within: time limit for answering after a heal, such as `5s`; by default, a node only has to answer eventually.
    """

    covered_by_invocations = True
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"recovery_s": ("worst_s",)}

    @declared("recovers")
    def __init__(
        self,
        *,
        within: Annotated[float | str | None, Takes(DURATION)] = None,
    ) -> None:
        self.within_s = None if within is None else duration_s(within)
        if self.within_s == 0:
            raise UsageError("recovers: within must be a duration above zero, such as 5s")

    def check(self, history: History, *, budget: Budget) -> Result:
        """Measures the recovery time after every heal.

        `stats` has `heals` (one object each), `measured`, `not_measured`, `worst_s`, `worst_node` and `worst_faults`.
        """
        answers = client_answers(history)
        faults = [span for span in spans(history) if span.status is not Status.SKIPPED]
        within_ns = None if self.within_s is None else round(self.within_s * 1e9)
        recoveries = [_recovery(answers, stretch, within_ns) for stretch in stretches(faults, load_end_ns(history))]
        measured = [one for one in recoveries if one.seconds is not None]
        worst = max(measured, key=lambda one: one.seconds or 0.0, default=None)
        stats = {
            "heals": [one.to_json() for one in recoveries],
            "measured": len(measured),
            "not_measured": sum(one.seconds is None and not one.broken for one in recoveries),
            "worst_s": worst.seconds if worst else None,
            "worst_node": worst.node if worst else None,
            "worst_faults": list(worst.stretch.faults) if worst else [],
        }
        dead = down_at_the_end(history, faults, answers)
        anomalies = [_dead(one) for one in dead.values()]
        anomalies += [self._anomaly(one) for one in recoveries if one.broken and one.node not in dead]
        if anomalies:
            return Result(Verdict.FAIL, "recovers", anomalies, stats, anomalies[0].message)
        if worst is None:
            return Result(Verdict.INCONCLUSIVE, "recovers", (), stats, _nothing(recoveries))
        if unhealed := [span.id for span in faults if span.healed_at_ns is None]:
            return Result(Verdict.INCONCLUSIVE, "recovers", (), stats, f"{unhealed[0]} was never healed")
        slowest = f"the slowest took {worst.seconds:.3f} s (node {worst.node})"
        why = f"{len(measured)} of {len(recoveries)} heals were measured, {slowest}"
        return Result(Verdict.PASS, "recovers", (), stats, why)

    def _anomaly(self, one: _Recovery) -> Anomaly:
        answered = "was not seen to answer again" if one.seconds is None else f"answered only after {one.seconds:.3f} s"
        limit = "" if self.within_s is None else f"; required: within {self.within_s:g} s"
        message = f"after {', '.join(one.stretch.faults)} was healed, node {one.node} {answered}{limit}"
        return Anomaly(NO_RECOVERY, message, one.ops, details=one.to_json())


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
class Stretch:
    """The fault-free interval `[healed_ns, end_ns)` after a heal.

    The interval is empty if the load had ended before the heal.

    `faults` names the faults healed together, and `last` is true if no fault followed.
    """

    faults: tuple[str, ...]
    healed_ns: int
    end_ns: int
    last: bool


def stretches(faults: Sequence[FaultSpan], load_end_ns: int) -> list[Stretch]:
    """Returns the intervals without faults that follow the heals, in order.

    If a fault was never healed, the list ends before that fault.
    """
    found: list[Stretch] = []
    together: list[str] = []
    healed_ns = 0
    ordered = sorted(faults, key=lambda span: span.injected_at_ns)
    for place, span in enumerate(ordered):
        if span.healed_at_ns is None:
            return found
        together.append(span.id)
        healed_ns = max(healed_ns, span.healed_at_ns)
        following = ordered[place + 1].injected_at_ns if place + 1 < len(ordered) else None
        if following is None or following > healed_ns:
            end_ns = load_end_ns if following is None else following
            found.append(Stretch(tuple(together), healed_ns, max(end_ns, healed_ns), following is None))
            together = []
    return found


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

    def to_json(self) -> dict[str, Any]:
        healed = self.stretch.healed_ns / 1e9
        fields = {"faults": list(self.stretch.faults), "healed_s": healed, "seconds": self.seconds, "node": self.node}
        return fields | ({"why": self.why} if self.why else {})


def _recovery(answers: Answers, stretch: Stretch, within_ns: int | None) -> _Recovery:
    """Measures how each node recovered after one heal, and returns the worst result.

    A node that violates the claim ranks worst. Next come nodes whose recovery could not be measured, and then the
    slowest node.
    """
    rows: list[list[int]] = [[] for _ in answers.nodes]
    node_of = answers.node
    for row in answers.between(stretch.healed_ns, None if stretch.last else stretch.end_ns):
        if node_of[row] != NO_NODE:
            rows[node_of[row]].append(row)
    recoveries = [
        _node(answers, node, asked, stretch, within_ns) for node, asked in zip(answers.nodes, rows, strict=True)
    ]
    if not recoveries:
        return _Recovery(stretch, None, None, why="no client is bound to a node")
    return max(recoveries, key=lambda one: (one.broken, one.seconds is None, one.seconds or 0.0))


def _node(answers: Answers, node: str, rows: Sequence[int], stretch: Stretch, within_ns: int | None) -> _Recovery:
    asked = [row for row in rows if answers.invoked_ns[row] < stretch.end_ns]
    replies = [answers.completed_ns[row] for row in asked if answers.served[row]]
    first = min((time for time in replies if stretch.last or time <= stretch.end_ns), default=None)
    seconds = None if first is None else round((first - stretch.healed_ns) / 1e9, 6)
    if first is not None and (within_ns is None or first - stretch.healed_ns <= within_ns):
        return _Recovery(stretch, seconds, node)
    unanswered = [row for row in rows if not answers.served[row]]
    overdue = (row for row in rows if answers.invoked_ns[row] >= stretch.healed_ns + (within_ns or 0))
    broken = stretch.last and unanswered == rows and any(answers.completed_ns[row] != OPEN for row in overdue)
    if within_ns is not None and stretch.end_ns - stretch.healed_ns >= within_ns:
        broken |= any(answers.invoked_ns[row] <= stretch.healed_ns + within_ns // 2 for row in asked)
    if broken:
        ops = tuple(answers.index[row] for row in (unanswered or asked)[:WITNESSES_MAX])
        return _Recovery(stretch, seconds, node, broken=True, ops=ops)
    return _Recovery(stretch, None, node, why=f"{node} {_unmeasured(stretch, bool(asked), first is not None)}")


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
