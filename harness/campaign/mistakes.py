# mypy: disallow-any-explicit
"""Finds the run that shows a mistake in the target file. Every other run would repeat it, so the campaign stops."""

import re
from collections.abc import Iterable
from dataclasses import replace

from splitbrain.harness.contracts.client import BLAMED_FIELD
from splitbrain.harness.documents.campaign import UndecidedRun
from splitbrain.harness.plans.syntax import descriptions_of_targets
from splitbrain.harness.search.recorded_run import Run


def mistake_in(run: Run) -> str:
    """Returns the message that blames the target file, or "". Under faults, a correct file may get strange replies."""
    messages = () if run.applied else (run.problem, run.doubt)
    return next(filter(BLAMED_FIELD.search, messages), "")


def first_mistake(runs: Iterable[Run]) -> UndecidedRun | None:
    for run in runs:
        if why := mistake_in(run):
            return {"target": run.target, "seed": run.seed, "why": why, "run": run.folder}
    return None


def with_place(run: Run) -> Run:
    """Adds the file and the line to a field that the run blames. Only the process that has read the file knows them."""
    document = descriptions_of_targets.get(run.target)
    if document is None:
        return run

    def placed(field: re.Match[str]) -> str:
        return f"{field[0]} ({document.file}:{document.line(tuple(field[1].split('.')))})"

    return replace(run, problem=BLAMED_FIELD.sub(placed, run.problem), doubt=BLAMED_FIELD.sub(placed, run.doubt))
