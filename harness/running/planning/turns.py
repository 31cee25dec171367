"""The option `turns`, which gives the faults of one nemesis different options.

    {name: dependency, behaviours: delay, turns: [{callees: db, delay: 1s}, {callees: cache, delay: 200ms}]}

Fault 1 adds the first entry to the nemesis's other options, fault 2 the second, and so on in a cycle. The entry depends
only on a fault's number, so that removing or moving one fault leaves the others unchanged.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from random import Random
from typing import Any, cast

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Evidence, Fault, Injection
from splitbrain.harness.contracts.faults.description import FaultDescription, description_of
from splitbrain.harness.contracts.nemesis import ChecksNodes, ChoosesLate, FaultImpact, MeetsTarget, Nemesis
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.contracts.versions import Upgrades
from splitbrain.harness.running.planning.aiming import TURNS, aimed
from splitbrain.harness.running.planning.plan import PluginSpec

_TURNS_MAX = 1000
_TURN = "turn"
"""The parameter of a fault that holds the index of its entry."""

_SHARED = ("interval", "when", TURNS)
"""The options that belong to the nemesis's schedule, and not to a fault."""


def configured(nemesis: Nemesis, part: PluginSpec, system: System, make: Callable[[PluginSpec], Nemesis]) -> Nemesis:
    """Applies the options that every nemesis accepts. `nemesis` was made from `part`. Raises `UsageError`."""
    entries = part.options.get(TURNS)
    if entries is None:
        return aimed(nemesis, system, part.options)
    if not (isinstance(entries, list) and 0 < len(entries) <= _TURNS_MAX and all(type(e) is dict for e in entries)):
        raise UsageError(f"{part.name}: turns must be a list of 1 to {_TURNS_MAX} mappings of options, not {entries!r}")
    if shared := [name for name in _SHARED for entry in entries if name in entry]:
        raise UsageError(f"{part.name}: turns: `{shared[0]}` applies to all faults; set it next to `turns`")
    if "when" in part.options or isinstance(nemesis, Upgrades):
        raise UsageError(f"{part.name}: `turns` cannot be combined with `when` or an upgrade, which order the faults")
    options = [{**part.options, **entry} for entry in entries]
    distinct = [one for place, one in enumerate(options) if one not in options[:place]]
    made = [aimed(make(PluginSpec(name=part.name, options=one)), system, one) for one in distinct]
    return cast(Nemesis, _InTurn(made, [distinct.index(one) for one in options]))


class _InTurn:
    """A nemesis that passes each fault to one of several nemeses of its family. `order` holds their indices."""

    def __init__(self, nemeses: Sequence[Nemesis], order: Sequence[int]) -> None:
        self.family, self.interval_s = nemeses[0].family, nemeses[0].interval_s
        self.needs = frozenset().union(*(one.needs for one in nemeses))
        self.description = description_of(nemeses[0])
        self._nemeses = nemeses
        self._order = order

    def draw(self, random: Random) -> Mapping[str, Any]:
        return self.draw_numbered(random, 1)

    def draw_numbered(self, random: Random, number: int) -> Mapping[str, Any]:
        turn = {_TURN: (number - 1) % len(self._order)}
        return {**self._of(turn).draw(random), **turn}

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        return description_of(self._of(draw), draw)

    def meet(self, target: Target) -> None:
        for one in self._nemeses:
            if isinstance(one, MeetsTarget):
                one.meet(target)

    def check_nodes(self, nodes: Sequence[str]) -> None:
        for one in self._nemeses:
            if isinstance(one, ChecksNodes):
                one.check_nodes(nodes)

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        one = self._of(draw)
        return await one.choose(cluster, draw) if isinstance(one, ChoosesLate) else {}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return self._of(draw).toll(nodes, draw)

    async def setup(self, cluster: Cluster) -> None:
        for one in self._nemeses:
            await one.setup(cluster)

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        return await self._of(fault.draw).inject(cluster, fault)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await self._of(fault.draw).heal(cluster, fault)

    async def teardown(self, cluster: Cluster) -> None:
        for one in self._nemeses:
            await one.teardown(cluster)

    def _of(self, draw: Mapping[str, Any]) -> Nemesis:
        return self._nemeses[self._order[int(draw[_TURN])]]
