"""The settings that a plan takes from its target."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.running.planning._loads.scenario.description import SCENARIO
from splitbrain.harness.running.planning._resolving.plugin_spec import PluginSpec, make_target
from splitbrain.harness.running.planning._secrets.confidential import Confidential
from splitbrain.harness.running.planning._targets.target_files import definition, make


def plan_defaults(target: Any) -> dict[str, Any]:
    """Returns the default `workload` and `nodes` of a target that is defined inside the plan. Returns an empty dict if
    that definition is missing or invalid."""
    options = target.get("options") or target if isinstance(target, Mapping) else getattr(target, "options", {})
    if isinstance(options, Mapping) and isinstance(scenario := options.get(SCENARIO), Mapping):
        nodes = _needed_nodes(target) or scenario.get("nodes")
        return {"workload": SCENARIO, **({"nodes": nodes} if nodes else {})}
    kind = definition(options) if isinstance(options, Mapping) else None
    if kind and isinstance(options[kind], Mapping):
        with suppress(UsageError):
            made = make("", {kind: Confidential.of(options).reveal(options[kind], in_templates=True)})
            nodes = OfTarget(made).nodes_needed
            return {"workload": str(made.workloads[0]), **({"nodes": nodes} if nodes else {})}
    return {}


def _needed_nodes(target: Any) -> int | None:
    try:
        return OfTarget(make_target(PluginSpec.of(target))).nodes_needed
    except UsageError, ValueError:  # reported when the plan is validated or resolved
        return None
