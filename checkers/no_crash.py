"""No crash: no node exits by itself, and every node restarts from its own files after a fault.

A failure is not a violation in these cases:

- The node's restart policy covers the exit, or its log matches a pattern in the option `expected`.
- It is correct for the node to stop, for example while its disk fails (see `stopping_fault`).
- An earlier fault belongs to a family that the claim does not cover.
- A restart failed while another fault may have kept the node from its peers, unless the node exited and never started
  again.
- A node that a fault runs once more, such as a migration, failed while another fault may have disturbed it.

A removed member may exit, even just after it was asked to rejoin. A panic while it rejoins is a violation.

If a node exits before the system is ready, the run ends with an error. The result is inconclusive if a restarted node
is still in a crash loop after the load, even though its restart policy covers each exit. So it is if the evidence
contradicts the only excuse for an exit: the node never met the fault, or it panicked after the expected message.
"""

import re
import signal
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers.common.collection import ANOMALIES_MAX, count
from splitbrain.checkers.common.findings import at
from splitbrain.checkers.failures.excuses import excused, has_spared
from splitbrain.checkers.failures.failures import NOTICE_NS, Failure, failures, hits, never_started, stopping_fault
from splitbrain.checkers.failures.panics import is_abort, is_panic
from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import Takes, declared, list_of
from splitbrain.harness.basics.text import no_such, status_in_words, without_timestamp
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.contracts.target import RERUN
from splitbrain.harness.history.events import CRASH, FAILED_RESTART, NO_CRASH
from splitbrain.harness.history.faults import Effect, FaultSpan, Status, fault_spans, phase_marks
from splitbrain.harness.test_output.logs import fatal_error_of, generalized_failure, origin_of, reported_numbers
from splitbrain.harness.verdicts import judge
from splitbrain.harness.verdicts.crashes import AFTERMATH_NS, NEVER_STARTED, steady_at_ns

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

LOOP_EXITS = 3
"""A crash loop has at least this many exits."""

_UNCOVERED = "the claim does not cover"

_KILLED = 128 + signal.SIGKILL
"""The status after a lack of memory. The counters of that kill may have vanished with the container."""


def _is_pattern(value: Any) -> bool:
    try:
        return isinstance(value, str) and bool(re.compile(value))
    except re.error as problem:
        raise UsageError(f"invalid regular expression {value!r}: {problem}") from None


def _is_family(value: Any) -> bool:
    if isinstance(value, str) and value not in plugins.names("nemeses"):
        raise UsageError(no_such("nemesis", value, plugins.names("nemeses")))
    return isinstance(value, str)


FAMILIES = replace(list_of("fault families", _is_family), words=lambda: plugins.names("nemeses"))
_PATTERNS = list_of("regular expressions", _is_pattern)


class NoCrash(Checker):
    """No crash: no node exits by itself, and every node restarts from its own files after a fault.

    Args:
        faults: the fault families that the nodes must tolerate; all by default.
        expected: regular expressions; an exit is ignored if one of them matches the end of the program's log.
    """

    covered_by_invocations = True

    @declared(NO_CRASH)
    def __init__(
        self,
        *,
        faults: Annotated[Sequence[str] | None, Takes(FAMILIES)] = None,
        expected: Annotated[Sequence[str] | None, Takes(_PATTERNS)] = None,
    ) -> None:
        self._faults = faults
        self._expected = [re.compile(pattern) for pattern in expected or ()]

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks node exits and restarts.

        `stats` has `failures` (all) and `explained` (those that are acceptable). A crash loop is an outage.
        """
        recorded = _with_outstanding_heals(history)
        faults = [fault for fault in recorded if fault.status is not Status.SKIPPED]
        failed = failures(history, faults)
        disturbed = _disturbed_reruns(failed, recorded)
        found = [(one, self._explanation(one, faults) or disturbed.get(one.event, "")) for one in failed]
        reasons = [reason for _, reason in found if reason]
        stats = {"failures": len(found), "explained": len(reasons)}
        unexplained = [one for one, reason in found if not reason]
        for one in unexplained:
            if never_started(one, history, faults):
                return Result(Verdict.ERROR, NO_CRASH, (), stats, f"{NEVER_STARTED}: {_describe(one)}")
        distinct: dict[tuple[str, str, str, str], Anomaly] = {}
        for one in _without_retries(unexplained):
            anomaly = _anomaly(one)
            line = fatal_error_of(anomaly.details)
            error = generalized_failure(line, (number for number in reported_numbers(line) if number.is_code))
            identity = one.node, anomaly.type, origin_of(anomaly.details), error
            distinct.setdefault(identity, anomaly)
        if distinct:
            nodes = ", ".join(dict.fromkeys(node for node, *_ in distinct))
            why = f"{count(len(unexplained), 'unexpected failure')} of {nodes}"
            return Result(Verdict.FAIL, NO_CRASH, list(distinct.values())[:ANOMALIES_MAX], stats, why)
        if looping := _crash_loop([one for one, _ in found if one.expected and one.status != 0], history, faults):
            return Result(Verdict.INCONCLUSIVE, NO_CRASH, (), stats, looping, is_outage=True)
        for failure, reason in found:
            if failure.event not in disturbed and (doubt := self._doubt(failure, faults)):
                return Result(Verdict.INCONCLUSIVE, NO_CRASH, (), stats, f"{_describe(failure)}; {reason}, but {doubt}")
        allowed = f"; {count(len(reasons), 'exit')} allowed: {'; '.join(list(dict.fromkeys(reasons))[:3])}"
        if restarted := [one for one, _ in found if one.expected and one.cause]:
            allowed += f"; the last error of {restarted[-1].node} was: {restarted[-1].cause}"
        verdict, why = Verdict.PASS, "no node crashed" + (allowed if reasons else "")
        if uncovered := [failure for failure, reason in found if reason.startswith(_UNCOVERED)]:
            earlier = [fault for fault in faults if fault.injected_at_ns <= uncovered[-1].at_ns]
            verdict, why = excused(why, earlier, self._faults)
        return Result(verdict, NO_CRASH, (), stats, why)

    def _doubt(self, failure: Failure, faults: Sequence[FaultSpan]) -> str:
        """Returns what contradicts the explanation of a failure, unless it has another one."""
        if failure.expected or not failure.exited:
            return ""
        is_expected = self._is_expected(failure.log)
        if is_expected and not self._panicked_afterwards(failure):
            return ""
        met = [fault for fault in faults if failure.status == _KILLED or not self._is_refuted(fault, failure)]
        if self._explanation_by_faults(failure, met):
            return ""
        if is_expected:
            return "the program went on, and then panicked: repair it, or add that error to `expected`"
        return f"that fault affected nothing on {failure.node}: look for the cause in its log"

    def _is_refuted(self, fault: FaultSpan, failure: Failure) -> bool:
        """A fault outside the claim, or one during a restart, may also have acted through other nodes."""
        is_covered = self._faults is None or fault.family in self._faults
        return is_covered and failure.attempt_ns is None and has_spared(fault, failure.node)

    def _is_expected(self, lines: Sequence[str]) -> bool:
        return any(pattern.search("\n".join(lines)) for pattern in self._expected)

    def _panicked_afterwards(self, failure: Failure) -> bool:
        """Returns whether a panic began after the last expected message. A trap counts if any line came in between."""
        log = "\n".join(failure.log)
        end = max(match.end() for pattern in self._expected for match in pattern.finditer(log))
        later = log[end:].split("\n")[1:]
        return bool(later) and not self._is_expected([failure.cause]) and is_panic(failure.status, later)

    def _explanation(self, one: Failure, faults: Sequence[FaultSpan]) -> str:
        """Returns why a node failure is acceptable. Returns an empty string if the failure is a violation."""
        if one.expected:
            return f"the restart policy of {one.node} expects it"
        if self._is_expected(one.log):
            return f"the log of {one.node} shows an expected cause"
        return self._explanation_by_faults(one, faults)

    def _explanation_by_faults(self, one: Failure, faults: Sequence[FaultSpan]) -> str:
        earlier = [fault for fault in faults if fault.injected_at_ns <= one.at_ns]
        for fault in earlier:
            if self._faults is not None and fault.family not in self._faults:
                return f"{_UNCOVERED} {fault.id}"
        others = earlier
        if one.attempt_ns is not None:  # the fault that was being healed no longer explains anything
            others = [fault for fault in earlier if fault is not one.after or fault.has(Effect.DAMAGES)]
            others = [fault for fault in others if not _was_over(fault, one)]
        if _panicked_while_rejoining(one, earlier):
            others = [fault for fault in others if fault.has(Effect.DAMAGES, Effect.EXCUSES_EXIT)]
        if stopping := stopping_fault(one.node, one.at_ns, others):
            return f"{one.node} may stop because of {stopping.id}"
        if one.after is not None and one.attempt_ns is not None and (not one.exited or one.after.healed_at_ns):
            for fault in others:
                if _may_isolate(fault, one.attempt_ns):
                    return f"{fault.id} may have kept {one.node} from starting"
        return ""


def _with_outstanding_heals(history: History) -> Sequence[FaultSpan]:
    """Returns the faults. If the run was cut off before its last attempts to heal them, those count as successes."""
    if "settle" in phase_marks(history) or not judge.is_cut_off(history):
        return fault_spans(history)
    end_ns = history[len(history) - 1].time
    return [
        replace(fault, healed_at_ns=end_ns) if fault.healed_at_ns is None else fault for fault in fault_spans(history)
    ]


def _was_over(fault: FaultSpan, failure: Failure) -> bool:
    """Returns whether a fault such as a full disk was healed before a failed start, which therefore never met it.

    A start at the very moment of the heal may have met the fault, provided that the node came up later.
    """
    is_passing = fault.has(Effect.EXCUSES_EXIT) and not fault.has(Effect.DAMAGES, Effect.REMOVES)
    if not is_passing or fault.healed_at_ns is None or failure.after is None or failure.attempt_ns is None:
        return False
    if fault.healed_at_ns == failure.attempt_ns:
        return failure.after.healed_at_ns is None
    return fault.healed_at_ns < failure.attempt_ns


def _without_retries(failed: Sequence[Failure]) -> Iterator[Failure]:
    """Leaves out the further attempts at one restart, whose errors may only follow from the first. Panics remain."""
    restarts = set()
    for failure in failed:
        restart = failure.after and (failure.node, failure.after.id)
        is_retry = restart is not None and restart in restarts
        if not is_retry or (failure.exited and is_panic(failure.status, failure.log)):
            yield failure
        restarts.add(restart)


def _panicked_while_rejoining(failure: Failure, earlier: Sequence[FaultSpan]) -> bool:
    """Returns whether a node panicked after the attempts to undo its latest removal had begun."""
    removals = [fault for fault in earlier if fault.has(Effect.REMOVES) and hits(fault, failure.node)]
    if not removals:
        return False
    removal = max(removals, key=lambda fault: fault.injected_at_ns)
    is_long_over = removal.healed_at_ns is not None and failure.at_ns > removal.healed_at_ns + AFTERMATH_NS
    if failure.at_ns < removal.end_ns or is_long_over:
        return False
    may_be_cut_off = any(_may_isolate(fault, removal.end_ns) for fault in earlier if fault is not removal)
    return is_panic(failure.status, failure.log) or (is_abort(failure.status) and not may_be_cut_off)


def _disturbed_reruns(failed: Sequence[Failure], faults: Sequence[FaultSpan]) -> dict[int, str]:
    """Explains, by event, the failed attempts of the nodes that a fault runs once more and repeats until they succeed.

    An attempt begins after that fault's injection and after the node's previous failure.
    """
    reruns = [fault for fault in faults if fault.resolved.get(RERUN)]
    previous_ns: dict[str, int] = {}
    found = {}
    for one in failed:
        if own := [
            fault for fault in reruns if one.node in fault.resolved[RERUN] and fault.injected_at_ns <= one.at_ns
        ]:
            since_ns = max(own[-1].injected_at_ns, previous_ns.get(one.node, 0)) - NOTICE_NS
            previous_ns[one.node] = one.at_ns
            for fault in faults:
                is_other = fault.family != own[-1].family and fault.status is not Status.SKIPPED
                if is_other and fault.injected_at_ns <= one.at_ns and _may_isolate(fault, since_ns):
                    found[one.event] = f"{fault.id} may have disturbed {one.node}"
    return found


def _may_isolate(fault: FaultSpan, since_ns: int) -> bool:
    """Returns whether `fault` may have cut a node off from its peers while the node was starting.

    Only the time after `since_ns` is considered.
    """
    if fault.has(Effect.DAMAGES):
        return True
    until_ns = fault.end_ns if fault.has(Effect.RESTARTS) else fault.healed_at_ns
    return fault.description.effects != {Effect.SKEWS} and (until_ns is None or until_ns > since_ns)


def _crash_loop(exits: Sequence[Failure], history: History, faults: Sequence[FaultSpan]) -> str:
    """Describes a crash loop that was not seen to end, or returns "". With faults, it counts from the first one."""
    settle = phase_marks(history).get("settle")
    if settle is None:
        return ""
    since_ns = faults[0].injected_at_ns if faults else phase_marks(history).get("load", settle).time
    loops: dict[str, list[Failure]] = {}
    for failure in exits:
        if failure.at_ns >= since_ns:
            loops.setdefault(failure.node, []).append(failure)
    end_ns = history[len(history) - 1].time
    for loop in loops.values():
        times = [failure.at_ns for failure in loop]
        if len(loop) >= LOOP_EXITS and times[-1] > settle.time and end_ns < steady_at_ns(times, 0):
            return (
                f"{_describe(loop[0])}; it was still failing at {at(times[-1])}, after {len(loop)} attempts: "
                "repair the node, or raise `settle` if it only needs longer"
            )
    return ""


def _type(one: Failure) -> str:
    return CRASH if one.after is None else FAILED_RESTART


def _anomaly(one: Failure) -> Anomaly:
    details = {"node": one.node, "program": one.program, "status": one.status, "time_s": one.at_ns / 1e9}
    details = {name: value for name, value in details.items() if value not in (None, "")}
    return Anomaly(_type(one), _describe(one), (one.event,) * (one.event >= 0), None, details | {"log": list(one.log)})


def _describe(one: Failure) -> str:
    program = f"{one.program} on {one.node}" if one.program not in ("", one.node) else one.node
    cause = without_timestamp(one.cause)
    what = f"{program} {_ending(one.status)} at {at(one.at_ns)}" + (f": {cause}" if cause else "")
    if one.after is None:
        return what
    return f"{one.node} could not restart after {one.after.id}: {what if one.exited else cause}"


def _ending(status: int | None) -> str:
    return "exited" if status is None else f"exited with {status_in_words(status)}"
