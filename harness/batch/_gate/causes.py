# mypy: disallow-any-explicit
"""Reduces the failures that a gate shows."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.batch._gate.acceptance import Counterexample
from splitbrain.harness.batch._gate.case_status import CaseStatus
from splitbrain.harness.batch._known_failures.run_results import Violation
from splitbrain.harness.batch._reducing import automatic
from splitbrain.harness.batch._reducing.findings import presented
from splitbrain.harness.contracts._documents.finding import Finding
from splitbrain.harness.running.run_directory import RunFolder


def reduce_failures(standings: Sequence[CaseStatus], jobs: int, follow: automatic.Follow | None) -> None:
    """Reduces the first run of each failure that is neither expected nor in the baseline, and shows the result."""
    examples = [example for standing in standings for example in standing.acceptance.new.values()]
    done: list[tuple[str, Finding]] = []
    for example in examples:
        finding = example.sighting.finding
        if not (example.folder and finding) or (example.folder, finding) in done:
            continue
        done.append((example.folder, finding))
        folder = RunFolder(Path(example.folder))
        try:
            automatic.reduce(folder, finding, jobs, follow)
        finally:
            _replace_violation(standings, example, _as_presented(example.sighting, folder, finding))


def _as_presented(violation: Violation, folder: RunFolder, finding: Finding) -> Violation:
    """The operations of the recorded run's proof would not fit the story of the smallest run."""
    finding = presented(folder, finding)
    return replace(violation, finding=finding, witness=() if "smallest" in finding else violation.witness)


def _replace_violation(standings: Sequence[CaseStatus], reduced: Counterexample, violation: Violation) -> None:
    def updated(example: Counterexample) -> Counterexample:
        if (example.folder, example.sighting.finding) != (reduced.folder, reduced.sighting.finding):
            return example
        return replace(
            example, sighting=replace(example.sighting, finding=violation.finding, witness=violation.witness)
        )

    for standing in standings:
        new = standing.acceptance.new
        new |= {failure: updated(example) for failure, example in new.items()}
        standing.shown = standing.shown and updated(standing.shown)
