"""Creates a plugin from its name and options in a plan."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.option_signatures import options_of
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.running.planning._loads.offer import Offer
from splitbrain.harness.running.planning._loads.scenario.description import SCENARIO, Scenario
from splitbrain.harness.running.planning._nemeses import aiming, retiming
from splitbrain.harness.running.planning._resolving.plugin_spec import PluginSpec, call, make_target, revealed_options
from splitbrain.harness.running.planning.plan import Plan


def checker_factory(name: str) -> Callable[..., Any]:
    """Returns the factory of the named checker. Raises `UnknownName`."""
    factory: Callable[..., Any] = plugins.load("checkers", name)
    return factory


def make(kind: str, part: PluginSpec, **given: Any) -> Any:
    """Creates a plugin with its options from the plan. Raises `UsageError` for an invalid option."""
    if kind == "targets":
        return make_target(part, **given)
    factory = plugins.load(kind, part.name)
    return _nemesis(factory, part, given) if kind == "nemeses" else call(factory, part, **given)


def _nemesis(factory: Callable[..., Any], part: PluginSpec, given: dict[str, Any]) -> Any:
    def plugin(chosen: dict[str, Any]) -> Any:
        own = {name: value for name, value in chosen.items() if name not in aiming.OPTIONS}
        return call(factory, _with_interval_in_seconds(part.model_copy(update={"options": own})), **given)

    if part.options.keys().isdisjoint(retiming.OPTIONS):
        return plugin(part.options)
    return retiming.retimed(part.options, [option.name for option in options_of(factory)], plugin)


def scenario_of(target: PluginSpec) -> Scenario | None:
    """Returns the test that a target's options name, if any. Raises `PlanError`."""
    if SCENARIO not in target.options:
        return None
    with revealed_options(target) as revealed:
        return Scenario.of(revealed[SCENARIO])


def offer_of(target: PluginSpec) -> Offer:
    """Creates a target, and returns the loads that it offers. Raises `UsageError`."""
    return Offer.of(target, make("targets", target))


def _with_interval_in_seconds(part: PluginSpec) -> PluginSpec:
    """Converts the option `interval` to seconds. An invalid value is left for the nemesis to reject."""
    try:
        return part.model_copy(update={"options": {**part.options, "interval": duration_s(part.options["interval"])}})
    except KeyError, UsageError:
        return part


def first_workload(target: str | PluginSpec) -> str:
    """Returns a target's default workload, which is the first item of `target.workloads`. Raises `UnknownName`."""
    workloads = offer_of(PluginSpec.of(target) if isinstance(target, str) else target).workloads
    return workloads[0] if workloads else str(Plan.model_fields["workload"].default.name)


def needed_nodes(target: PluginSpec) -> int | None:
    """Returns the number of nodes that a target requires.

    Returns None if the target accepts any number, or if the target cannot be created.
    """
    try:
        return offer_of(target).nodes_needed or None
    except UsageError:
        return None
