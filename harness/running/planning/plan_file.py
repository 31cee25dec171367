"""Reads and writes plan.yaml in a run directory."""

from __future__ import annotations

import os

from splitbrain.harness.running.planning import target_paths
from splitbrain.harness.running.planning.inputs import Inputs, field_hashes
from splitbrain.harness.running.planning.plan import Plan, PluginSpec, load
from splitbrain.harness.running.run_directory import RunFolder

_EXT4_REVISION = 3
"""The first revision of the simulators whose disks follow ext4 by default."""


def write(folder: RunFolder, plan: Plan) -> None:
    """Writes plan.yaml with all defaults, and inputs.json with the inputs known so far. Raises `RecordingError`."""
    text = plan.to_yaml()
    folder.write(folder.plan, text)
    stored = {"plan": field_hashes(text), "run": os.fsencode(folder.path.resolve()).decode(errors="replace")}
    target_paths.inputs_of(plan.model_dump()).model_copy(update=stored).write(folder)


def read(folder: RunFolder) -> Plan:
    """Returns the stored plan of a run. Raises `PlanError`."""
    return load(folder.plan)


def to_repeat(folder: RunFolder) -> Plan:
    """Returns the plan that repeats a stored run: its own plan, with the defaults that applied when it was recorded.

    Raises `UsageError`.
    """
    plan, inputs = read(folder), Inputs.read(folder)
    if plan.cluster.name != "sim" or (inputs and inputs.revision >= _EXT4_REVISION):
        return plan
    has_programs = folder.simulation.exists() or (inputs is not None and inputs.layout is not None)
    options = {"file_system": "btrfs" if has_programs else "unordered"} | plan.cluster.options
    return plan.model_copy(update={"cluster": PluginSpec(name="sim", options=options)})
