"""Finds the inconclusive runs that keep a campaign from passing, however many other runs pass."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch.campaign._recording.record import Run
from splitbrain.harness.contracts.verdict import Verdict


def unproven(runs: Sequence[Run]) -> list[Run]:
    """Returns the runs that ended in an outage, and those with a kind of fault that took effect in no decided run."""
    searched = [run for run in runs if not run.is_measuring]
    decided = [run for run in searched if run.verdict in (Verdict.PASS, Verdict.FAIL)]
    tested = {(run.target, family) for run in decided for family in run.applied}
    return [
        run
        for run in searched
        if run.verdict is Verdict.INCONCLUSIVE
        and (run.is_outage or any((run.target, family) not in tested for family in run.applied))
    ]
