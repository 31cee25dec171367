"""What the history records of a test command or a scenario: how it ended, and which requests it made."""

import base64
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Any, NamedTuple

from splitbrain.harness.clusters.programs.configuration import HARNESS
from splitbrain.harness.contracts.cluster import Network
from splitbrain.harness.contracts.system import REPORT_BYTES_MAX, TAIL_BYTES, Finished
from splitbrain.harness.contracts.target import OUTPUT, SuiteCommand
from splitbrain.harness.history.operation import Type
from splitbrain.harness.interpreter.journal import Journal
from splitbrain.harness.test_output import console, detection, go
from splitbrain.harness.test_output import results as test_output_results
from splitbrain.harness.test_output.detection import read_report_files, read_report_output
from splitbrain.harness.test_output.failure_text import plain_text
from splitbrain.harness.test_output.logs import excerpt
from splitbrain.harness.test_output.results import (
    BAD_REPORT,
    NAMES_MAX,
    NO_TESTS,
    TESTS_MARKER,
    Numbering,
    Results,
    Status,
    settle_retries,
)
from splitbrain.harness.verdicts.rule import NODE_STOPPED

# Turns the exit of a test command into the completion that the history records.

_ABNORMAL_STATUS = 124
"""Statuses from here on are those of `timeout`, of a program that could not start, and of signals."""

_ERROR_STATUSES = (134, 255)
"""The statuses of `abort` and of `exit(-1)`, with which a script may end after it has named its failure."""

_CHECKS_MAX = 50

_OF_ALL_TESTS = ("doubt", Status.PASSED.value, Status.SKIPPED.value)
"""The fields of a failure that may describe any part of the execution."""

_TOO_LONG = f"the output is longer than {REPORT_BYTES_MAX >> 20} MiB"

_HIDDEN_FAILURE = "it exited with 0, but its output shows a failed test: pass on the runner's status, or set `report`"


class Ending(NamedTuple):
    type: Type
    error: Any = None
    value: Any = None


class Endings:
    """Reads the results of executions. The names of their tests are written to `journal`."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._numberings: defaultdict[str, Numbering] = defaultdict(Numbering)

    def of(self, command: SuiteCommand, finished: Finished) -> Ending:
        if finished.status != 0 and (finished.killed or finished.timed_out):
            why = NODE_STOPPED if finished.killed else "timeout"
            return Ending(Type.INFO, {"type": "killed", "text": why})
        if finished.status in command.indeterminate:
            return Ending(Type.INFO, _exit(finished))
        results = _results(command, finished)
        if finished.status == 0 and not (command.report and results and results.failed):
            return self._of_success(command, results)
        return Ending(
            Type.FAIL, _exit(finished) | self._failure(command, finished, results) | _unbuilt(finished, results)
        )

    def failed_tests(self, command: SuiteCommand, ending: Ending) -> list[str]:
        """Returns the names of the tests that have failed in an execution."""
        return self._numberings[command.name].names_of((ending.error or {}).get(Status.FAILED.value, ""))

    def with_failures_before(self, size: int, command: SuiteCommand, finished: Finished, ending: Ending) -> Ending:
        """Returns an ending with only the tests that had failed when the output had `size` bytes, which may be none."""
        beginning = "" if _is_cut(finished) else finished.output.encode()[:size].decode("utf-8", "ignore")
        names = detection.failed_within(beginning, self.failed_tests(command, ending))
        error = {field: value for field, value in ending.error.items() if field not in _OF_ALL_TESTS}
        return Ending(Type.FAIL, error | self._numberings[command.name].only_failures(names, error))

    def _of_success(self, command: SuiteCommand, results: Results | None) -> Ending:
        tests = self._encoded(command, results) if results and command.report else {}
        if results and results.flaws and (command.report or results.is_aborted):
            return Ending(Type.INFO, {"type": BAD_REPORT, "text": f"it exited with 0, but {results.flaws[0]}"})
        if results and results.final_failures and not command.report:
            return Ending(Type.INFO, {"type": BAD_REPORT, "text": _HIDDEN_FAILURE})
        if results and results.has_run_nothing and not results.flaws:
            why = "it skipped all of its tests" if results.cases else "it ran no test"
            return Ending(Type.INFO, {"type": NO_TESTS, "text": why, **tests})
        return Ending(Type.OK, value=tests or None)

    def _failure(self, command: SuiteCommand, finished: Finished, results: Results | None) -> dict[str, Any]:
        """Returns what identifies a failure. `doubt` says why something else may have failed too."""
        if results is None:
            return _of_script(finished)
        output = plain_text(finished.output)
        tests = self._encoded(command, results)
        if not command.report and (package := go.only_package(output)):
            tests["package"] = package
        if results.is_timed:
            tests["is_timed"] = True
        doubts = [*results.flaws, *test_output_results.stray_errors(output), *test_output_results.failed_hooks(results)]
        doubts += console.unrun_programs(output, command.text)
        if not results.failed:
            doubts.append(f"its {'report' if command.report else 'output'} names no failed test")
        if finished.status >= _ABNORMAL_STATUS:
            doubts.append(_abnormal(finished))
        return tests | ({"doubt": doubts[0]} if doubts else {}) | ({"has_report": True} if command.report else {})

    def _encoded(self, command: SuiteCommand, results: Results) -> dict[str, Any]:
        numbering = self._numberings[command.name]
        if not numbering.has_room(results.cases):
            results.flaws.append(f"its tests have more than {NAMES_MAX:,} different names")
            return {}
        new, fields = numbering.encode(results.cases if command.report else results.failed)
        if new:
            self._journal.mark(TESTS_MARKER, {"command": command.name, **new})
        if numbering.lacks_texts:
            results.flaws.append("its failures have too many different texts to record")
        return fields


def _of_script(finished: Finished) -> dict[str, Any]:
    if early_ends := test_output_results.early_ends(plain_text(finished.output)):
        return {"doubt": early_ends[0]}
    checks = detection.script_failures(finished.output)
    if not 0 < len(checks) <= _CHECKS_MAX:
        return {"doubt": "its output does not name what failed"}
    if finished.status >= _ABNORMAL_STATUS and finished.status not in _ERROR_STATUSES:
        return {"doubt": _abnormal(finished)}
    lines = {name: own for name, own in checks.items() if own}
    return {"checks": list(checks)} | ({"lines": lines} if lines else {})


def _abnormal(finished: Finished) -> str:
    return f"it did not end normally, but with status {finished.status}"


def _exit(finished: Finished) -> dict[str, Any]:
    log, cause = excerpt(finished.output[-TAIL_BYTES:])
    return {"type": "exit", "status": finished.status, "text": cause, "log": log}


def _unbuilt(finished: Finished, results: Results | None) -> dict[str, str]:
    """Quotes a build tool that gave up. A failed test stays a violation, whatever else the command has printed."""
    line = None if results and results.failed else detection.build_failure(finished.output)
    return {detection.UNBUILT: line} if line else {}


def _results(command: SuiteCommand, finished: Finished) -> Results | None:
    """Reads the report or the output. A report may look complete although the output shows an early end."""
    results = _reported(command, finished) if command.report else _printed(finished)
    if results is None:
        return None
    output = plain_text(finished.output)
    for why in test_output_results.early_ends(output):
        results.abort(why)
    return settle_retries(results, finished.status, output)


def _reported(command: SuiteCommand, finished: Finished) -> Results:
    if command.report == OUTPUT:
        return Results(flaws=[_TOO_LONG]) if _is_cut(finished) else read_report_output(finished.output)
    if finished.report_problem:
        return Results(flaws=[f"its report cannot be read: {finished.report_problem}"])
    if not finished.report:
        where = "" if str(command.report).startswith(("/", "{")) else " in the directory in which it started"
        return Results(flaws=[f"it wrote no report to {command.report}{where}"])
    return read_report_files({name: base64.b64decode(content) for name, content in finished.report.items()})


def _printed(finished: Finished) -> Results | None:
    return Results(flaws=[_TOO_LONG]) if _is_cut(finished) else detection.read_console(finished.output)


def _is_cut(finished: Finished) -> bool:
    return len(finished.output.encode("utf-8", "replace")) >= REPORT_BYTES_MAX


# Builds the marker `requests`: what the test commands of the load asked of other nodes, and what was served.

_PERIOD_NS = 100_000_000
"""The length of the periods in which the simulator counts requests."""


async def requests_of_commands(
    network: Network | None, senders: Collection[str], now_ns: int
) -> dict[str, list[int]] | None:
    """Returns the value of the marker for commands on `senders`, or None if their requests cannot be observed.

    A connection that failed counts as a request that was not served.
    """
    if not senders or network is None or (reach := await network.reach()) is None:
        return None
    sent, served, unconnected = Counter[int](), Counter[int](), Counter[int]()
    for node, age_ns, sent_count, served_count in await network.requests():
        if node in senders and age_ns < now_ns + _PERIOD_NS:
            sent[_ms(now_ns - age_ns)] += sent_count
            served[_ms(now_ns - age_ns)] += served_count
    for node, age_ns, count in reach.get("unconnected", ()):
        if node in senders and age_ns < now_ns + _PERIOD_NS:
            unconnected[_ms(now_ns - age_ns)] += count
    if not sent and not unconnected and not _must_use_tcp(senders, reach):
        return None
    times = sorted({*sent, *unconnected}) or [0]
    return {
        "at_ms": times,
        "sent": [sent[at_ms] + unconnected[at_ms] for at_ms in times],
        "served": [served[at_ms] for at_ms in times],
        "unconnected": [unconnected[at_ms] for at_ms in times],
    }


async def all_failed(network: Network | None, senders: Collection[str], recent_s: float) -> bool:
    """Returns whether commands on `senders` tried to send requests in the last `recent_s`, and none was served."""
    recent = await requests_of_commands(network, senders, round(recent_s * 1e9))
    return recent is not None and any(recent["sent"]) and not any(recent["served"])


async def contacts_of(network: Network | None, node: str) -> int | None:
    """Returns how often the commands of a node have turned to a server, on any node and by any kind of socket.

    Returns None if that cannot be observed, or if the system has no server that accepts connections.
    """
    if network is None or (reach := await network.reach()) is None or not reach["servers"]:
        return None
    requests = sum(sent for sender, _, sent, _ in await network.requests() if sender == node)
    return requests + sum(count for sender, count in reach["contacts"] if sender == node)


def _must_use_tcp(senders: Collection[str], reach: Mapping[str, Any]) -> bool:
    """Returns whether the system has servers, and the commands had no way to them whose requests are not counted."""
    servers = set(reach.get("servers", ()))
    return bool(servers) and servers.isdisjoint(senders) and set(reach["datagram_senders"]).isdisjoint(senders)


def _ms(time_ns: int) -> int:
    """Converts the start of a period. The first period begins before the history does."""
    return max(time_ns, 0) // 1_000_000


# Builds the marker `requests` for a scenario, as evidence that the system served it under the plan's faults.

_COLUMNS = ("sent", "served", "unconnected")


async def requests_of_scenario(
    network: Network | None, commands: Iterable[tuple[int, bool]], now_ns: int
) -> dict[str, list[int]] | None:
    """Returns the value of the marker, or None if the test's requests cannot be observed.

    `commands` has the time of each command that the test ran on a node, and whether it succeeded. It is a request too.
    """
    if (of_test := await requests_of_commands(network, [HARNESS], now_ns)) is None:
        return None
    columns = {name: Counter(dict(zip(of_test["at_ms"], of_test[name], strict=True))) for name in _COLUMNS}
    for at_ns, succeeded in commands:
        columns["sent"][at_ns // 1_000_000] += 1
        columns["served"][at_ns // 1_000_000] += succeeded
    times = sorted(columns["sent"])
    return {"at_ms": times, **{name: [counts[at_ms] for at_ms in times] for name, counts in columns.items()}}
