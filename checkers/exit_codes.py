"""Exit codes: every test command of the target exits with 0.

A command is indeterminate if it was killed by a fault or a time limit. To pass, every final command must succeed. If
the workload consists of test commands, at least one of those must succeed too. Failed commands are an
error, not a violation, if the system never started, or if they could never build their tests. Each failed test is a
violation of its own.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.failures.excuses import has_spared
from splitbrain.checkers.failures.failed_commands import FailedCommands
from splitbrain.checkers.failures.failures import failures, never_started, stopping_fault
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.history.events import COMMANDS, EXIT_CODES, command_executions, command_requests, markers
from splitbrain.harness.history.faults import FaultSpan, fault_spans
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.test_output import detection
from splitbrain.harness.test_output.results import (
    BAD_REPORT,
    NO_CONTACT,
    NO_TESTS,
    TESTS_MARKER,
    RecordedTests,
    Status,
    recorded_fields,
)
from splitbrain.harness.verdicts.crashes import NEVER_STARTED

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

OK, FAILED, INDETERMINATE, NOT_STARTED = "ok", "failed", "indeterminate", "not_started"


class ExitCodes(Checker):
    """Exit codes: every test command of the target exits with 0, unless a fault killed it."""

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the test commands. `stats` has the number of executions of each command and test, by outcome."""
        faults, tests = fault_spans(history), RecordedTests(history)
        outcomes: dict[str, Counter[str]] = {}
        failed = FailedCommands()
        results: dict[str, dict[str, Counter[str]]] = {}
        vain: dict[str, Mapping[str, Any]] = {}
        excused: list[_Excuse] = []
        unbuilt = _never_built(history)
        for invoked, completed in command_executions(history):
            name, outcome, fields = str(invoked.key), _outcome(completed), recorded_fields(completed)
            own = list(tests.of(completed))
            is_suspect = outcome == FAILED or fields.get("type") == BAD_REPORT
            if is_suspect and completed and (excuse := _excuse(invoked, completed, faults)):
                excused.append(excuse)
                outcome, own = INDETERMINATE, []
            elif outcome == FAILED and name in unbuilt:
                outcome = NOT_STARTED
            elif outcome == FAILED and completed:
                failed.add(invoked, completed, own)
            elif outcome == NOT_STARTED or fields.get("type") in (NO_TESTS, BAD_REPORT, NO_CONTACT):
                vain[name] = vain[name] if vain.get(name, {}).get("type") == BAD_REPORT else fields
            outcomes.setdefault(name, Counter())[outcome] += 1
            for test in own:
                results.setdefault(name, {}).setdefault(test.name, Counter())[test.status.value] += 1
        stats: dict[str, Any] = {"commands": {name: dict(counts) for name, counts in sorted(outcomes.items())}}
        if results:
            stats[TESTS_MARKER] = {
                name: {test: dict(counts) for test, counts in own.items()} for name, own in results.items()
            }
        total = sum(outcomes.values(), Counter[str]())
        if anomalies := failed.anomalies():
            why = f"{total[FAILED]:,} of {count(total.total(), 'command')} failed"
            for one in failures(history, faults):
                if not one.expected and never_started(one, history, faults):
                    why = f"{NEVER_STARTED}: {one.node} exited, and {why}"
                    return Result(Verdict.ERROR, EXIT_CODES, (), stats, why)
            return Result(Verdict.FAIL, EXIT_CODES, anomalies, stats, why)
        for name, line in unbuilt.items():
            why = f"the test command {name} could not build its tests: {detection.BUILD_ADVICE}. It printed: {line}"
            return Result(Verdict.ERROR, EXIT_CODES, (), stats, why)
        planned: Mapping[str, Any] = next((op.value for op in markers(history, COMMANDS)), {})
        succeeded = {name for name, counts in outcomes.items() if counts[OK]}
        if why := _in_vain(vain, succeeded) or _unproven(planned, succeeded, set(outcomes)):
            return Result(Verdict.INCONCLUSIVE, EXIT_CODES, (), stats, why)
        if refuted := [excuse.text for excuse in excused if excuse.is_refuted]:
            why = f"{refuted[0]}, but that fault affected nothing on its node: look for the cause in its log"
            return Result(Verdict.INCONCLUSIVE, EXIT_CODES, (), stats, why)
        why = f"{count(total[OK], 'command')} exited with 0"
        if every_test := [counts for own in results.values() for counts in own.values()]:
            passed = sum(bool(counts[Status.PASSED]) for counts in every_test)
            why += f" ({count(passed, 'test')} passed, {len(every_test) - passed:,} skipped)"
        if requests := command_requests(history):
            sent, served = (sum(one[column] for one in requests) for column in (1, 2))
            why += f", and the system served {served:,} of {count(sent, 'request')} of the load"
        if others := total.total() - total[OK]:
            why += f", {others:,} were killed, indeterminate or could not start"
        if excused:
            why += f"; {excused[0].text}, which was assumed to be the cause"
        if unused := [name for name in planned.get("all", ()) if name not in outcomes]:
            why += f"; not used in this run: {', '.join(unused[:5])}{', ...' if len(unused) > 5 else ''}"
        return Result(Verdict.PASS, EXIT_CODES, (), stats, why)


class _Excuse(NamedTuple):
    text: str
    is_refuted: bool


def _excuse(invoked: Operation, completed: Operation, faults: Sequence[FaultSpan]) -> _Excuse | None:
    """Names a fault of a command's own node that may have made the command fail."""
    if not (node := invoked.node):
        return None
    met = stopping_fault(node, completed.time, [fault for fault in faults if not has_spared(fault, node)])
    fault = met or stopping_fault(node, completed.time, faults)
    return _Excuse(f"{invoked.key} failed after {fault.id}", is_refuted=met is None) if fault else None


def _outcome(completed: Operation | None) -> str:
    if completed is None or completed.type is Type.INFO:
        return INDETERMINATE
    if completed.type is Type.OK:
        return OK
    return FAILED if isinstance(completed.error, Mapping) and "status" in completed.error else NOT_STARTED


def _never_built(history: History) -> dict[str, str]:
    """Returns the build tool's message for each command that always ended with one.

    If a command has also ended otherwise, the system may be the cause: it could be a package registry.
    """
    lines: dict[str, list[str]] = {}
    for invoked, completed in command_executions(history):
        if _outcome(completed) in (OK, FAILED):
            lines.setdefault(str(invoked.key), []).append(recorded_fields(completed).get(detection.UNBUILT, ""))
    return {name: own[0] for name, own in lines.items() if all(own)}


def _in_vain(vain: Mapping[str, Mapping[str, Any]], succeeded: set[str]) -> str:
    """Describes a command that proved nothing. A bad report may hide a failure, so no success makes up for it."""
    for name, fields in vain.items():
        if fields.get("type") == BAD_REPORT or name not in succeeded:
            return f"the test command {name} proves nothing: {fields.get('text', 'it could not start')}"
    return ""


def _unproven(planned: Mapping[str, Any], succeeded: set[str], started: set[str]) -> str:
    """Checks that enough test commands succeeded for a pass. Returns the problem, or an empty string."""
    if not started and planned.get("all") == []:
        return "there is nothing to run: add `test` or `client` to the settings"
    if not started:
        return "no test command was executed"
    if planned.get("load") and succeeded.isdisjoint(planned["load"]):
        return "no command of the load exited with 0"
    for name in planned.get("final", ()):
        if name in started and name not in succeeded:
            return f"the final command {name} was killed, was indeterminate or could not start"
        if name not in started and planned.get("fallback") not in succeeded:
            return f"the final command {name} did not run, because an earlier command was killed or the run ended early"
    return ""
