"""Works again: after the faults and a quiet period, every kind of operation that worked before works again.

`harness.recovery` compares the system before and after the faults. The claim is violated in two cases:

- No node has served a kind of operation from the last heal until after the bound, in `PROBES_MIN` attempts.
- The run has recorded a shortfall that outlasted the bound (`harness.verdicts.recovery`).

A control run may then clear the faults (`harness.running.control`). A clock that was set back is no excuse.
Nothing has to work after files were corrupted, or after a fault that the claim does not cover. A removed member
does not have to answer.

The claim passes only if each kind of operation was seen to succeed, or to be rightly refused, within the bound. If the
load consists of test commands, each command is a kind of operation (`checkers.liveness.commands_again`).
"""

from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import compress, takewhile
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.failures.excuses import excused
from splitbrain.checkers.failures.failures import excusing_fault
from splitbrain.checkers.liveness import commands_again
from splitbrain.checkers.no_crash import FAMILIES
from splitbrain.checkers.recovery import down_at_the_end
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import DURATION, Takes, declared
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.history.answers import CHARS_MAX, Answers, client_answers, error_text
from splitbrain.harness.history.events import (
    COMMAND,
    PATIENCE_NS,
    PROBE,
    PROBES_MIN,
    RECOVERY_S,
    WORKS_AGAIN,
    is_silence,
    markers,
)
from splitbrain.harness.history.faults import FaultSpan, phase_marks
from splitbrain.harness.history.operation import Type
from splitbrain.harness.verdicts import recovery
from splitbrain.harness.verdicts.coverage import CountsTrueRefusals, true_refusals
from splitbrain.harness.verdicts.recovery import Shortfall

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class _Findings(NamedTuple):
    """`delays` prevent a pass. The verdict is `otherwise` if nothing was found."""

    works_after_s: Mapping[str, float]
    anomalies: Sequence[Anomaly]
    delays: Sequence[str]
    otherwise: Verdict
    why: str


class _Attempt(NamedTuple):
    """An operation or a probe after the last heal. `after_s` is the time from that heal to its invocation."""

    after_s: float
    event: int
    node: str
    f: str
    is_served: bool
    error: Any
    took_s: float


class WorksAgain(CountsTrueRefusals):
    """Works again: after the faults and a quiet period, every kind of operation that worked before works again.

    Args:
        within: time after the last heal by which the operations must work; in a run, its `patience` by default.
        faults: the fault families from which the system must recover; all by default.
    """

    covered_by_invocations = True

    @declared(WORKS_AGAIN)
    def __init__(
        self,
        *,
        within: Annotated[float | str, Takes(DURATION)] = RECOVERY_S,
        faults: Annotated[Sequence[str] | None, Takes(FAMILIES)] = None,
    ) -> None:
        self._within_s = duration_s(within)
        self._faults = faults
        if not self._within_s:
            raise UsageError(f"{WORKS_AGAIN}: within must be a duration above zero, such as 60s")

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the probes. `stats["works_after_s"]` has the time of each kind's first success after the heal."""
        settle, answers = phase_marks(history).get("settle"), client_answers(history)
        are_commands = answers.fs == [COMMAND]
        is_recorded = any(markers(history, PROBE)) or any(markers(history, recovery.RECOVERY))
        if settle is None or not (are_commands or is_recorded):
            return Result(Verdict.INCONCLUSIVE, WORKS_AGAIN, why="no operation was tried again after the faults")
        faults, healed_ns = recovery.injected_faults(history), recovery.last_heal_ns(history)
        if are_commands:
            found = self._of_commands(history, healed_ns if faults else settle.time, settle.time)
        else:
            found = self._of_operations(history, answers, healed_ns)
        stats = {"works_after_s": found.works_after_s}
        problems = [*(anomaly.message for anomaly in found.anomalies), *found.delays]
        if not problems:
            return Result(found.otherwise, WORKS_AGAIN, (), stats, found.why)
        if excuse := excusing_fault(faults, self._faults):
            verdict, why = excused(f"{problems[0]}, as allowed after {excuse.id}", faults, self._faults)
            return Result(verdict, WORKS_AGAIN, (), stats, why)
        unproven = _unproven(history, faults, answers)
        if found.anomalies and not unproven:
            return Result(Verdict.FAIL, WORKS_AGAIN, found.anomalies, stats, problems[0])
        return Result(Verdict.INCONCLUSIVE, WORKS_AGAIN, (), stats, [*unproven, *problems][0])

    def _of_commands(self, history: History, healed_ns: int, settle_ns: int) -> _Findings:
        judged = commands_again.judged(history, healed_ns, settle_ns, self._within_s)
        why = f"{', '.join(judged.works_after_s)} succeeded after the faults"
        return _Findings(judged.works_after_s, judged.anomalies, judged.doubts, Verdict.PASS, why)

    def _of_operations(self, history: History, answers: Answers, healed_ns: int) -> _Findings:
        kinds = sorted({answers.fs[f] for f in set(compress(answers.f, answers.served))})
        since_heal = sorted(_attempts(history, answers, healed_ns))
        since_heal = _with_true_refusals(since_heal, history, true_refusals(history, self._workload))
        works_after_s = _first_successes_s(since_heal)
        shortfalls, compared = recovery.shortfalls(history), recovery.recorded_recovery(history)
        has_faults = bool(recovery.injected_faults(history))
        anomalies = list(self._outages(since_heal, kinds, "the last fault was healed" if has_faults else "the load"))
        since = "the last heal" if has_faults else "the load"
        anomalies = anomalies or list(self._overdue(shortfalls, since_heal, healed_ns, since))
        delays = [*self._long(shortfalls.values()), *self._late(kinds, works_after_s)]
        verdict, why = Verdict.PASS, f"{', '.join(kinds)} worked again after the faults"
        why = "; ".join(filter(None, [why, compared.key_limit]))
        if never := sorted(set(answers.fs) - set(kinds)):
            verdict = Verdict.INCONCLUSIVE
            why = f"{' and '.join(never)} never worked: raise `time`, or check that the client matches the system"
        return _Findings(works_after_s, anomalies, delays, verdict, why)

    def _late(self, kinds: Sequence[str], works_after_s: Mapping[str, float]) -> Iterator[str]:
        """Describes the kinds of operation that were not seen to work within the bound."""
        for f in kinds:
            if f not in works_after_s:
                yield f"{f} was not seen to work after the last heal: raise `time` or the workload's `rate`"
            elif works_after_s[f] > self._within_s:
                yield (
                    f"{f} was first seen to work {works_after_s[f]:.1f} s after the last heal, not within "
                    f"{self._within_s:g} s: raise the bound, or lower `settle` so that it is tried sooner"
                )

    def _outages(self, attempts: Sequence[_Attempt], kinds: Collection[str], since: str) -> Iterator[Anomaly]:
        """Yields an anomaly for each kind that no node served until after the bound."""
        for f in kinds:
            own = (attempt for attempt in attempts if attempt.f == f)
            if self._is_overdue(failed := list(takewhile(lambda attempt: not attempt.is_served, own))):
                yield self._no_service(failed, since)

    def _overdue(
        self, shortfalls: Mapping[int, Shortfall], attempts: Sequence[_Attempt], healed_ns: int, since: str
    ) -> Iterator[Anomaly]:
        """Yields an anomaly for each shortfall that went on after the bound.

        One that has ended may have begun only with the probes, so its nodes must have failed ever since the heal.
        Those of the probes come first, because they name a key.
        """
        for event, shortfall in sorted(shortfalls.items(), key=lambda item: item[1].keys is None):
            after_s = (shortfall.at_ns - healed_ns) / 1e9
            own = [one for one in attempts if one.f == shortfall.f and one.node in shortfall.nodes]
            failed = [one for one in own if not one.is_served and one.event < event]
            is_unbroken = self._is_overdue(list(takewhile(lambda one: not one.is_served, own)))
            if after_s >= self._within_s and (is_unbroken or not shortfall.has_ended):
                message = f"{shortfall}, {after_s:.0f} s after {since}; required: within {self._within_s:g} s"
                events = tuple(one.event for one in (*failed[:1], *failed[1:][-1:])) or (event,)
                if shortfall.is_timeout:
                    yield Anomaly(
                        "no-answer", message, events, None, {"node": shortfall.nodes[0], "operation": shortfall.f}
                    )
                else:
                    details = {"nodes": list(shortfall.nodes), "operation": shortfall.f}
                    yield Anomaly("reduced-service", message, events, None, details)

    def _long(self, shortfalls: Iterable[Shortfall]) -> Iterator[str]:
        """Describes the shortfalls that lasted for longer than the bound, whenever they began."""
        for shortfall in shortfalls:
            if not shortfall.has_ended:
                yield str(shortfall)
            elif (lasted_s := (shortfall.at_ns - shortfall.since_ns) / 1e9) >= self._within_s:
                yield f"{shortfall} for {lasted_s:.0f} s, which is more than the bound of {self._within_s:g} s"

    def _is_overdue(self, failed: Sequence[_Attempt]) -> bool:
        return len(failed) >= PROBES_MIN and failed[-1].after_s >= self._within_s

    def _no_service(self, failed: Sequence[_Attempt], since: str) -> Anomaly:
        first, last = failed[0], failed[-1]
        message = (
            f"no node served {last.f} from {first.after_s:.0f} s to {last.after_s:.0f} s after {since}, "
            f"in {count(len(failed), 'attempt')}; required: within {self._within_s:g} s; "
            f"the last error was {error_text(last.error)[:CHARS_MAX]}"
        )
        return Anomaly("no-service", message, (first.event, last.event), None, {"operation": last.f})


def _with_true_refusals(attempts: Sequence[_Attempt], history: History, refusals: Collection[int]) -> list[_Attempt]:
    """Counts a true refusal as served, unless another failure of its kind follows before a success.

    A system that refuses everything is sometimes right, too.
    """
    if not refusals:
        return list(attempts)
    counted, failing = [], set[str]()
    for attempt in reversed(attempts):
        invocation = history.invocation(bisect_left(history.column("index"), attempt.event))
        if invocation is not None and history[invocation].index in refusals:
            counted += [] if attempt.f in failing else [attempt._replace(is_served=True)]
            continue
        (failing.discard if attempt.is_served else failing.add)(attempt.f)
        counted.append(attempt)
    return counted[::-1]


def _first_successes_s(attempts: Sequence[_Attempt]) -> dict[str, float]:
    """Returns the time from the heal to the first successful reply, for each kind of operation."""
    replies = [(attempt.after_s + attempt.took_s, attempt.f) for attempt in attempts if attempt.is_served]
    return {f: round(after_s, 3) for after_s, f in sorted(replies, reverse=True)}


def _unproven(history: History, faults: Sequence[FaultSpan], answers: Answers) -> list[str]:
    """Returns the reasons why failed attempts may not be the system's fault."""
    reasons = [f"{fault.id} was never healed" for fault in faults if fault.healed_at_ns is None]
    return reasons + [f"{node} is not running" for node in down_at_the_end(history, faults, answers)]


def _attempts(history: History, answers: Answers, healed_ns: int) -> Iterator[_Attempt]:
    """Yields the operations and the probes after the heal, except for those whose client gave up early."""
    for at in answers.between(healed_ns, None):
        if (row := history.completion(bisect_left(history.column("index"), answers.index[at]))) is None:
            continue
        done, invoked_ns = history[row], answers.invoked_ns[at]
        after_s, took_ns = (invoked_ns - healed_ns) / 1e9, done.time - invoked_ns
        if not (done.type is Type.INFO and took_ns < PATIENCE_NS and is_silence(done.type, done.error, took_ns)):
            client = answers.nodes[answers.node[at]] if answers.node[at] >= 0 else str(None)
            yield _Attempt(after_s, done.index, client, done.f, bool(answers.served[at]), done.error, took_ns / 1e9)
    for op in markers(history, PROBE):
        f, error, invoked_ns = str(op.value["f"]), op.value.get("error"), op.value["at_ns"]
        is_served, after_s, took_s = op.value["served"], (invoked_ns - healed_ns) / 1e9, (op.time - invoked_ns) / 1e9
        yield _Attempt(after_s, op.index, str(op.node), f, is_served, error, took_s)
