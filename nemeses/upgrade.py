"""Rolling upgrades: one node at a time stops gracefully, and starts as another version with the same data.

Each fault moves one node, so the cluster runs mixed versions between the faults. Healing starts the node, and does not
undo the change. A node that runs once, such as a migration, runs again if it has changed. No other node moves until it
has succeeded.
"""

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.contracts.cluster import Cluster, whole
from splitbrain.harness.contracts.nemesis import IN_ORDER, FaultImpact, Nemesis, Source, TooFewNodes, unless_scheduled
from splitbrain.harness.contracts.system import system_of
from splitbrain.harness.contracts.target import RERUN, Successor, Target
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.harness.verdicts.rule import REMAINING
from splitbrain.nemeses import down, graceful
from splitbrain.nemeses.migrations import Migrations


class Upgrade(Nemesis):
    """Rolling upgrades: nodes move one by one to another version under load, and optionally back.

    Without `to` and `packages`, the new version is the one under `upgrade` in the target file or compose file.

    Args:
        interval: mean time for which the cluster runs before the next node moves, such as `10s`.
        to: the release to download, for a target with the option `version`, such as `"3.6.0"`.
        packages: the downloads of the new version, in the syntax of a plan's `packages`.
        back: whether the nodes then return to the old version, and so on in turn.
        patience: the longest time to wait for a node to be ready, or for a migration to finish, up to 60 s.
    """

    family = "upgrade"
    description = FaultDescription(
        {Effect.RESTARTS}, "Stop {nodes} and change it from {from} to {to}", "start it", like=["kill"], on_request=True
    )
    needs = frozenset({"kill", "signal"})

    def __init__(
        self,
        *,
        interval: float | str = 10,
        to: Any = None,
        packages: Any = (),
        back: bool = False,
        patience: float | str = 30,
    ) -> None:
        own = self.family
        self.interval_s = options.interval(own, interval)
        if isinstance(to, float) or not isinstance(to, str | int | None):
            raise UsageError(f'{own}: to must be a version in quotes, such as "3.10", not {to!r}')
        if not isinstance(packages, list | tuple):
            raise UsageError(f"{own}: packages must be a list, not {packages!r}")
        self.version, self.packages = None if to is None else str(to), packages
        self._goes_back = options.flag(own, "back", back)
        self._patience_s = options.duration(own, "patience", patience, min_s=0.1, max_s=60)
        self.faults_max: int | None = None
        self._upgraded: set[str] = set()
        self._reached: set[str] = set()
        self._migrations: Migrations
        self._movable: Sequence[str] | None = None
        self._target: Target
        self._successor: Successor

    def meet(self, target: Target) -> None:
        """Raises `Unsupported` if nothing names a new version."""
        self._target = target
        if not (self.version or self.packages or (target.upgraded and target.upgraded())):
            how = "add the field `upgrade` to its file" if target.upgraded else "set the option `to`"
            raise Unsupported(f"upgrade needs the next version of {target.name}: {how}")

    def meet_successor(self, successor: Successor) -> None:
        self._successor = successor
        names = self._target.node_names or list(successor.labels)
        system = system_of(successor.target, names)
        self._migrations = Migrations(self._target, system, successor.labels)
        self._movable = [node for node in successor.labels if not system.node(node).one_shot]

    def check_nodes(self, nodes: Sequence[str]) -> None:
        if not self._changing(nodes):
            raise TooFewNodes(f"{self.family} can affect no node: no node that keeps running has a new version")

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        return {"when": IN_ORDER}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact.holding([self._move(nodes, draw)[0]])

    async def setup(self, cluster: Cluster) -> None:
        self.faults_max = None if self._goes_back else len(self._changing(cluster.nodes))

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        node, is_new = self._move(cluster.nodes, fault.draw)
        labels = self._successor.labels[node]
        resolved: dict[str, Any] = {"nodes": [node], "from": labels[not is_new], "to": labels[is_new]}
        if is_new == (node in self._upgraded):
            return Injection(resolved, {node: Evidence(Status.SKIPPED, why="the node runs that version already")})
        if pending := self._migrations.pending:
            resolved[RERUN] = list(pending)
            if failing := await self._migrations.run(whole(cluster), self._patience_s):
                why = f"the new version of {failing} did not succeed within {self._patience_s:g} s"
                return Injection(resolved, {node: Evidence(Status.SKIPPED, why=why)})
        stopped = (await graceful.stop(cluster, self._version_of(node), fault.id, [node]))[node]
        if stopped.status is Status.SKIPPED:  # the node is paused or down, which does not keep it from being replaced
            down.want(cluster, fault.id, [node])
            stopped = (await down.processes(cluster).kill([node]))[node]
        if stopped.status is Status.INDETERMINATE:
            return Injection(resolved, {node: stopped})
        await cluster.switch(node, is_new=is_new)
        (self._upgraded.add if is_new else self._upgraded.remove)(node)
        self._reached.add(node)
        resolved[REMAINING] = [other for other in self._changing(cluster.nodes) if other not in self._reached]
        measured = {**stopped.measured, "version": labels[is_new], "upgraded_nodes": len(self._upgraded)}
        return Injection(resolved, {node: replace(stopped, status=Status.APPLIED, measured=measured, why="")})

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        version = self._version_of(self._move(cluster.nodes, fault.draw)[0])
        return await graceful.start(cluster, self._target, fault.id, self._patience_s, version)

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)

    def _changing(self, nodes: Sequence[str]) -> list[str]:
        return [node for node in nodes if self._movable is None or node in self._movable]

    def _move(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> tuple[str, bool]:
        """Returns the node that a fault moves, and whether it moves to the new version."""
        changing = self._changing(nodes)
        turn, place = divmod(draw["number"] - 1, len(changing))
        return changing[place], turn % 2 == 0

    def _version_of(self, node: str) -> Target:
        return self._successor.target if node in self._upgraded else self._target
