"""The target of a run whose load is a scenario.

Campaigns, `verify` and the other commands see a target with one test command, and need to know nothing about pytest.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, cast

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._layout import FollowsLayout, Layout
from splitbrain.harness.contracts._load.command_suite import WORKLOAD, CommandSuite, HasCommandSuite
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.observations import EXIT_CODES
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.target import MeetsWorkload, Target
from splitbrain.harness.running.planning._loads.scenario.description import Scenario

_OF_OTHER_LOADS = frozenset({"meet", "replica", "trials", "large_values", "guesses_client", "caveats", "standalone"})
"""The attributes of a target that describe its own loads, which the scenario replaces."""


def with_scenario(target: Target, scenario: Scenario) -> Target:
    return cast(Target, _WithScenario(target, scenario))


def scenario_of(target: object) -> Scenario | None:
    return target.scenario if isinstance(target, _WithScenario) else None


class _WithScenario:
    """The system of another target. The scenario is its only load, and must pass under the faults that it tolerates."""

    def __init__(self, target: Target, scenario: Scenario) -> None:
        if isinstance(target, HasCommandSuite) and isinstance(target, MeetsWorkload):
            target.meet(plugins.load("workloads", WORKLOAD)())
        # A check against a protocol does not see attributes that `__getattr__` supplies, so they are copied.
        for name in dir(target):
            if not name.startswith("_") and name not in _OF_OTHER_LOADS and not hasattr(type(self), name):
                setattr(self, name, getattr(target, name))
        self._target = target
        self.scenario = scenario
        self.workloads = (WORKLOAD,)
        self.claims = _claims(target)
        self.nodes_needed = OfTarget(target).nodes_needed or scenario.nodes

    def command_suite(self, nodes: Sequence[str]) -> CommandSuite:
        """Returns the suite without the target's test commands, whose final checks depend on their own load."""
        ports = self._target.command_suite(nodes).ports if isinstance(self._target, HasCommandSuite) else {}
        return CommandSuite(timeout_s=self.scenario.limit_s(is_simulated=True), ports=ports)

    def for_layout(self, layout: Layout, options: Mapping[str, Any]) -> Target:
        """See `harness.contracts._layout.FollowsLayout`."""
        target = self._target
        placed = target.for_layout(layout, options) if isinstance(target, FollowsLayout) else target
        return with_scenario(placed, self.scenario)


def _claims(target: Target) -> list[Claim]:
    promises = [claim for claim in target.claims if not claim.expect.negated]
    tolerated = sorted({family for claim in promises for family in claim.nemeses})
    others = [claim for claim in target.claims if claim.workload == WORKLOAD and claim.expect.name != EXIT_CODES]
    return [Claim.of(EXIT_CODES, EXIT_CODES, workload=WORKLOAD, nemeses=tolerated), *others]
