"""Tests the cause of a command's failed run, and shows the progress of those replays."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from splitbrain.harness.cli.live import _Replaying
from splitbrain.harness.cli.output import echo
from splitbrain.harness.clusters.linux.interruption import termination_as_interrupt

if TYPE_CHECKING:
    from splitbrain.harness.batch._workers.budget import Budget
    from splitbrain.harness.running.results.outcome import Outcome


def with_tested_cause(outcome: Outcome, budget: Budget | None = None, jobs: int | None = None) -> Outcome:
    """Returns the outcome with a finding whose cause was tested by replays. Ctrl-C ends only those replays."""
    if outcome.finding is None:
        return outcome
    from splitbrain.harness.batch._causes import tested_findings  # a passing run needs no workers

    path = outcome.folder.path
    try:
        with termination_as_interrupt(), _Replaying():
            tested = tested_findings({path: outcome.finding}, budget, jobs)
    except KeyboardInterrupt:
        echo("splitbrain: the test of the cause was interrupted; `splitbrain explain` repeats it", err=True)
        return outcome
    return replace(outcome, finding=tested.get(path, outcome.finding))
