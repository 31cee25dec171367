"""Exit codes: every test command of the target exits with 0.

A command is indeterminate if it was killed by a fault or a time limit. To pass, every final command must succeed. If
the workload consists of test commands, at least one of those must succeed too. Failed commands are an
error, not a violation, if the system never started.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from splitbrain.checkers._failures.failures import failures, never_started, stopping_fault
from splitbrain.checkers.collection import ANOMALIES_MAX, count
from splitbrain.checkers.findings import at
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.observations import COMMANDS, EXIT_CODES, command_requests, commands, markers
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._failures.causes import causes_of, failed_checks

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

OK, FAILED, INDETERMINATE, NOT_STARTED = "ok", "failed", "indeterminate", "not_started"


class ExitCodes:
    """Exit codes: every test command of the target exits with 0, unless a fault killed it."""

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the test commands. `stats` has the number of executions of each command, by outcome."""
        faults = spans(history)
        outcomes: dict[str, Counter[str]] = {}
        anomalies: dict[tuple[str, tuple[str, ...]], Anomaly] = {}
        for invoked, completed in commands(history):
            name, outcome = str(invoked.key), _outcome(completed)
            if (
                outcome == FAILED
                and completed
                and invoked.node
                and stopping_fault(invoked.node, completed.time, faults)
            ):
                outcome = INDETERMINATE
            elif outcome == FAILED and completed:
                anomaly = _anomaly(invoked, completed)
                checks = causes_of(anomaly.details) if failed_checks(map(str, anomaly.details["log"])) else ()
                anomalies.setdefault((name, checks), anomaly)
            outcomes.setdefault(name, Counter())[outcome] += 1
        stats = {"commands": {name: dict(counts) for name, counts in sorted(outcomes.items())}}
        total = sum(outcomes.values(), Counter[str]())
        if anomalies:
            why = f"{total[FAILED]:,} of {count(total.total(), 'command')} failed"
            for one in failures(history, faults):
                if not one.expected and never_started(one, history, faults):
                    return Result(Verdict.ERROR, EXIT_CODES, (), stats, f"{why}, but {one.node} never started")
            return Result(Verdict.FAIL, EXIT_CODES, list(anomalies.values())[:ANOMALIES_MAX], stats, why)
        planned: Mapping[str, Any] = next((op.value for op in markers(history, COMMANDS)), {})
        if why := _unproven(planned, {name for name, counts in outcomes.items() if counts[OK]}, set(outcomes)):
            return Result(Verdict.INCONCLUSIVE, EXIT_CODES, (), stats, why)
        why = f"{count(total[OK], 'command')} exited with 0"
        if requests := command_requests(history):
            sent, served = (sum(one[column] for one in requests) for column in (1, 2))
            why += f", and the system served {served:,} of {count(sent, 'request')} of the load"
        if others := total.total() - total[OK]:
            why += f", {others:,} were killed, indeterminate or could not start"
        if unused := [name for name in planned.get("all", ()) if name not in outcomes]:
            why += f"; not used in this run: {', '.join(unused[:5])}{', ...' if len(unused) > 5 else ''}"
        return Result(Verdict.PASS, EXIT_CODES, (), stats, why)


def _outcome(completed: Operation | None) -> str:
    if completed is None or completed.type is Type.INFO:
        return INDETERMINATE
    if completed.type is Type.OK:
        return OK
    return FAILED if isinstance(completed.error, Mapping) and "status" in completed.error else NOT_STARTED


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


def _anomaly(invoked: Operation, completed: Operation) -> Anomaly:
    error = completed.error
    ending = f"exited with status {error['status']} on {invoked.node}" if invoked.node else "failed"
    message = f"{invoked.key} {ending} at {at(completed.time)}"
    details = {"command": invoked.key, "node": invoked.node, "status": error["status"], "time_s": completed.time / 1e9}
    return Anomaly(
        "command-failed",
        message + (f": {error['text']}" if error.get("text") else ""),
        (invoked.index, completed.index),
        None,
        details | {"log": error.get("log", [])},
    )
