"""Creates the nemesis for a fault that a running test asks for."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.nemesis import ChecksNodes, MeetsTarget, Nemesis, TooFewNodes
from splitbrain.harness.contracts.option_signatures import options_of
from splitbrain.harness.contracts.versions import Upgrades
from splitbrain.harness.running.planning import _regions
from splitbrain.harness.running.planning._nemeses.aiming import TURNS, aimed
from splitbrain.harness.running.planning._nemeses.unused_options import refuse_unused_in_test
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning.plan import PluginSpec

_AT_THE_TEST = {"clients": True, "callers": CLIENTS}
"""The options that aim a network fault at the test's own connections."""


def nemesis_for_test(experiment: Experiment, family: str, options: Mapping[str, Any]) -> Nemesis:
    """Returns a nemesis with the options of a plan's entry. Raises `UsageError`.

    A network fault that finds no second node is aimed at the only connections there are: those of the test.
    """
    try:
        return _nemesis(experiment, family, options)
    except TooFewNodes:
        unset = {option.name for option in options_of(plugins.load("nemeses", family))} - options.keys()
        if not (aim := {name: value for name, value in _AT_THE_TEST.items() if name in unset}):
            raise
    return _nemesis(experiment, family, {**options, **aim})


def how_to_prepare(experiment: Experiment, family: str) -> str:
    """Returns the advice for a test whose fault needs nodes that were prepared for it."""
    if experiment.scenario is None:
        return f"add `prepare: [{family}]` to the command's entry under `test`"
    return f'add prepare=["{family}"] to the marker'


def _nemesis(experiment: Experiment, family: str, options: Mapping[str, Any]) -> Nemesis:
    if TURNS in options:
        raise UsageError(f"{family}: `turns` varies a series of faults: inject each with a call of its own")
    part = _regions.with_nodes(PluginSpec(name=family, options=dict(options)), experiment.layout, experiment.system)
    plugin = make("nemeses", part)
    nemesis = aimed(plugin, experiment.system, part.options)
    if isinstance(nemesis, MeetsTarget):
        nemesis.meet(experiment.target)
    if not experiment.plan._allows_unused_options:
        refuse_unused_in_test(plugin, part)
    if isinstance(plugin, Upgrades):
        if experiment.successor is None:
            raise UsageError(
                f"both versions must be installed before the nodes start: {how_to_prepare(experiment, family)}, "
                "with the options that select the version"
            )
        plugin.meet_successor(experiment.successor)
    if isinstance(nemesis, ChecksNodes):
        nemesis.check_nodes(experiment.plan.node_names)
    return nemesis
