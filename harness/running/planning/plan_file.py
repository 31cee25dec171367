"""Reads and writes plan.yaml in a run directory."""

from __future__ import annotations

import os

from splitbrain.harness.running.planning import target_paths
from splitbrain.harness.running.planning.inputs import field_hashes
from splitbrain.harness.running.planning.plan import Plan, load
from splitbrain.harness.running.run_directory import RunFolder


def write(folder: RunFolder, plan: Plan) -> None:
    """Writes plan.yaml with all defaults, and inputs.json with the inputs known so far. Raises `RecordingError`."""
    text = plan.to_yaml()
    folder.write(folder.plan, text)
    stored = {"plan": field_hashes(text), "run": os.fsencode(folder.path.resolve()).decode(errors="replace")}
    target_paths.inputs_of(plan.model_dump()).model_copy(update=stored).write(folder)


def read(folder: RunFolder) -> Plan:
    """Returns the stored plan of a run. Raises `PlanError`."""
    return load(folder.plan)
