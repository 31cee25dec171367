"""Gives each failed test its own time, in place of the time at which its command exited.

Reports do not say when a test ran. However, the simulator notes when each line of a command's output is written, and
most runners print a result as soon as they have it.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging._test_results.results import SEPARATOR
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._timeline.entries import Entry, seconds
from splitbrain.harness.running._timeline.history_entries import BEGAN, beginning_ns, moment_ns
from splitbrain.harness.running._timeline.log_lines import LogLines
from splitbrain.harness.running.run_directory import RunFolder

_LOG_BYTES_MAX = 8 << 20
_TESTS_MAX = 100

_BURST_NS = 50_000_000
"""A runner that prints all its results within this time may have held them back, so they date no beginning."""

_START = "=== RUN "
_FAILURE = re.compile(r"^\s*not ok\b|\bFAIL(?:ED)?\b|[✕✖]")
_PROGRESS = re.compile(rf"{_FAILURE.pattern}|{_START}|^\s*ok\b|\.\.\. ok$|\bPASS(?:ED)?\b|[✓✔]")


def with_test_times(claim: ClaimVerdict, run: RunFolder, history: History) -> ClaimVerdict:
    """Returns a claim whose failed tests have their own times, as far as their command's output shows them."""
    if not run.output.exists():
        return claim
    printed = (line for line in LogLines(run, _LOG_BYTES_MAX).entries if line.source.startswith("command-"))
    progress = [line for line in printed if _PROGRESS.search(line.text)]
    timed = [_timed(anomaly, history, progress) for anomaly in claim.anomalies[:_TESTS_MAX]]
    return replace(claim, anomalies=(*timed, *claim.anomalies[_TESTS_MAX:]))


def _timed(anomaly: Anomaly, history: History, progress: Sequence[Entry]) -> Anomaly:
    if "test" not in anomaly.details:
        return anomaly
    began_ns, exit_ns = beginning_ns(history, anomaly), moment_ns(history, anomaly)
    title = re.escape(str(anomaly.details["test"]).rpartition(SEPARATOR)[2])
    names_test = re.compile(rf"(?<![\w/]){title}(?![\w/]| [a-z0-9])").search
    lines = [line for line in progress if line.node == anomaly.details.get("node")]
    lines = [line for line in lines if began_ns <= (line.time_ns or 0) <= exit_ns]
    failure = next((line for line in lines if names_test(line.text) and _FAILURE.search(line.text)), None)
    if failure is None:
        return anomaly
    failed_ns = failure.time_ns or 0
    earlier = [line for line in lines[: lines.index(failure)] if line.source == failure.source]
    if earlier and failed_ns - (earlier[0].time_ns or 0) > _BURST_NS:
        starts = [line for line in earlier if _START in line.text and names_test(line.text)]
        began_ns = (starts or earlier)[-1].time_ns or 0
    message = anomaly.message.replace(f" at {seconds(exit_ns)}", f" at {seconds(failed_ns)}", 1)
    times = {BEGAN: began_ns / 1e9, "time_s": failed_ns / 1e9}
    return replace(anomaly, message=message, details={**anomaly.details, **times})
