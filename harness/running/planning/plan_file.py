"""Reads and writes plan.yaml in a run directory."""

from __future__ import annotations

import os

from splitbrain.harness.running.planning._resolving.experiment import secrets_of
from splitbrain.harness.running.planning._script.entries import Entry
from splitbrain.harness.running.planning._secrets import literal_secrets, secret_references
from splitbrain.harness.running.planning._targets import target_paths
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
    keys = secrets_of(plan).remember()
    target_paths.inputs_of(plan.model_dump()).model_copy(update={**stored, "secrets": keys}).write(folder)


def read(folder: RunFolder) -> Plan:
    """Returns the stored plan of a run as reports show it. Raises `PlanError`.

    The plan has no pins, and even the passwords that plan.yaml contains, such as an image's defaults, are references.
    """
    plan = load(folder.plan)
    parts = {name: _shown(getattr(plan, name), folder) for name in ("target", "cluster", "workload")}
    lists = {name: [_shown(part, folder) for part in getattr(plan, name)] for name in ("nemeses", "script")}
    return plan.model_copy(update=parts | lists)


def _shown(part: PluginSpec | Entry, folder: RunFolder) -> PluginSpec | Entry:
    options = literal_secrets.withheld(secret_references.pinned(part.options, {}), [folder.plan])
    return part.model_copy(update={"options": options})


def to_repeat(folder: RunFolder) -> Plan:
    """Returns the plan that repeats a stored run: its own plan, with the defaults that applied when it was recorded.

    Raises `UsageError`.
    """
    plan, inputs = load(folder.plan), Inputs.read(folder)
    if inputs:
        plan._absent_bytecode = inputs.absent_bytecode
    if plan.cluster.name != "sim" or (inputs and inputs.revision >= _EXT4_REVISION):
        return plan
    options = {"file_system": "unordered"} | plan.cluster.options
    return plan.model_copy(update={"cluster": PluginSpec(name="sim", options=options)})
