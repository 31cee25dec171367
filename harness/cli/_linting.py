"""Checks the files for `splitbrain lint` that are not claims files."""

from __future__ import annotations

from pathlib import Path

import yaml

from splitbrain.harness.contracts.errors import PlanError, UsageError
from splitbrain.harness.running.planning import documents
from splitbrain.harness.running.planning.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan

_OF_A_TARGET = {"command", "programs", "roles", "services", "compose", "x-splitbrain"}


def check_unless_claims(file: Path) -> bool:
    """Checks a target file, a compose file or a plan. Returns false for any other file. Raises `UsageError`."""
    fields = _top_level_fields(file)
    if fields & _OF_A_TARGET:
        plan = Plan.build({"target": str(file)})
    elif "target" in fields and "claims" not in fields:
        plan = Plan.build({}, file)
    else:
        return False
    try:
        resolve(plan)
    except PlanError:
        raise
    except UsageError as problem:
        raise PlanError(str(problem), file=str(file)) from problem
    return True


def _top_level_fields(file: Path) -> set[str]:
    """Returns no fields for invalid YAML, which the reader of claims files then reports."""
    try:
        root = yaml.compose(documents.read_text(file), yaml.SafeLoader)
    except (yaml.YAMLError, RecursionError):
        return set()
    if not isinstance(root, yaml.MappingNode):
        return set()
    return {str(key.value) for key, _ in root.value}
