# mypy: disallow-any-explicit
"""Tests the causes of the failures that a gate shows, with the budget that its verdicts have left."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.batch._causes import tested_findings
from splitbrain.harness.batch._gate.acceptance import Counterexample
from splitbrain.harness.batch._gate.case_status import CaseStatus
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.contracts._documents.finding import Finding


def decide_causes(standings: Sequence[CaseStatus], budget: Budget, jobs: int) -> None:
    """Tests the first run of each failure that is neither expected nor in the baseline."""
    shown: dict[Path, Finding] = {}
    for standing in standings:
        for example in standing.acceptance.new.values():
            if example.folder and example.sighting.finding:
                shown.setdefault(Path(example.folder), example.sighting.finding)
    tested = tested_findings(shown, budget, jobs)

    def updated(example: Counterexample) -> Counterexample:
        path = Path(example.folder)
        if path not in tested or example.sighting.finding != shown[path]:
            return example
        return replace(example, sighting=replace(example.sighting, finding=tested[path]))

    for standing in standings:
        new = standing.acceptance.new
        new |= {failure: updated(example) for failure, example in new.items()}
        standing.shown = standing.shown and updated(standing.shown)
