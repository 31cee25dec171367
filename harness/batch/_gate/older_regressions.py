"""Recognizes the regression plans of earlier releases, whose seed selects a service by its position."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.running.planning._regions import GROUPS
from splitbrain.harness.running.planning.plan import Plan

_log = logging.getLogger("splitbrain")


def obstacle(plan: Plan, planned_nodes: int, file: Path) -> str:
    """Returns why a plan's faults may have moved to other nodes, or an empty string.

    Such a plan records the number of its nodes, but not their order. If the number is unchanged, this only warns.
    """
    families = {family_of(id) for id in plan.fault_times}
    is_left_to_seed = any(not _names_nodes(part.options) for part in plan.nemeses if part.name in families)
    if len(plan.names) < 2 or not is_left_to_seed:
        return ""
    unnamed = f"{file} does not name the nodes of its faults"
    advice = "measure them again with `splitbrain verify RUN --add-to`, or set `targets`"
    if plan.nodes != planned_nodes:
        return f"{unnamed}, and the number of nodes has changed from {planned_nodes} to {plan.nodes}: {advice}"
    _log.warning("note: %s, so they depend on the order of the services: %s", unnamed, advice)
    return ""


def _names_nodes(options: Mapping[str, Any]) -> bool:
    targets = options.get("targets")
    is_listed = isinstance(targets, list) and all(name not in GROUPS for name in targets)
    return is_listed or targets in ("all", ["all"]) or {"callers", "callees"} <= options.keys()
