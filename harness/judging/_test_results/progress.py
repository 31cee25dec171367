"""Finds the failures that a runner has printed before its end.

The order of a report is no substitute: it need not be that of execution, and it does not say when a test ended.
"""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.judging._test_results import tap
from splitbrain.harness.judging._test_results.console import runners, rust
from splitbrain.harness.judging._test_results.report import plain
from splitbrain.harness.judging._test_results.results import SEPARATOR


def failed_within(beginning: str, failed: Sequence[str]) -> list[str]:
    """Returns those of an execution's `failed` tests whose failure is in the `beginning` of its output."""
    complete_lines, _, _ = plain(beginning).rpartition("\n")
    shown = set()
    for title in _printed_failures(complete_lines):
        # A suite or a package may be named only after its tests.
        namesakes = [name for name in failed if name == title or name.endswith(SEPARATOR + title)]
        if len(namesakes) == 1:
            shown.update(namesakes)
    return [name for name in failed if name in shown]


def _printed_failures(text: str) -> list[str]:
    results = runners.read(text) or tap.read(text)
    return [*(case.name for case in results.failed), *rust.FAILED.findall(text)]
