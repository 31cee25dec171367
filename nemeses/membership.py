"""Membership changes: one node at a time leaves the target's cluster, and rejoins when the fault is healed.

A removed node keeps running, with its network and clients, so the run also tests how such a node responds. The cluster
always stays large enough to survive another failure. A node leaves only if at least three members would remain, and
only if those members would be a majority of all nodes.

The option `down_to` lifts that rule. The heal then forms the cluster anew, one member after another, while the clients
write. A deployment does the same when it starts one node and lets the others join.

If a change request gets no response, the target's member list is polled until the change appears or a timeout expires.
After a timeout the fault is indeterminate, and healing tries again.

A joining node may exit because it cannot reach its peers, or because they have not heard of it yet. The join is then
repeated. `no-crash` judges the exit.
"""

import asyncio
import random as _random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import HarnessError, NodeError, Unsupported
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import FaultImpact, Source, unless_scheduled
from splitbrain.harness.contracts.target import Membership, Target
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

TARGETS = ("one", "primaries")

LEAST = 3
"""The minimum number of members. A cluster of two loses its majority if one member fails."""

LOOK_S = 0.2
"""The interval between polls of the member list while a change is pending."""

_RESTART_PAUSE_S = 1.0
"""The pause before a joining node that has exited is started again. A start costs far more than a poll."""


class Members(Targeted):
    """Membership changes: one node at a time leaves the target's cluster, and rejoins when the fault is healed.

    Args:
        targets: the candidates for removal, as for `kill`.
        patience: time to wait for an unconfirmed change, and to keep retrying a rejoin, up to 100 s.
        down_to: the number of members that remain after several have left. By default, one node leaves, and at least
            three remain.
    """

    family = "membership"
    description = FaultDescription(
        {Effect.REMOVES}, "Remove {nodes} from the cluster", "add it again", like=["membership"], nodes_min=LEAST + 1
    )
    usual_targets: ClassVar[Sequence[str]] = TARGETS
    needs: frozenset[str] = frozenset()

    def __init__(
        self, *, interval: float | str = 10, targets: Any = None, patience: float | str = 20, down_to: int | None = None
    ) -> None:
        super().__init__(interval=interval, targets=targets)
        self.patience_s = options.duration(self.family, "patience", patience, min_s=0.1, max_s=100)
        self._membership: Membership | None = None
        self._left: dict[str, list[str]] = {}
        self._down_to = None if down_to is None else options.integer(self.family, "down_to", down_to, min=1, max=1000)
        if self._down_to:
            self.description = replace(self.description, undo="add the nodes again", nodes_min=self._down_to + 1)

    def meet(self, target: Target) -> None:
        """Binds the nemesis to a target. Raises `Unsupported` if the target's membership is fixed."""
        self._membership = target.membership or None
        if self._membership is None:
            raise Unsupported(f"{target.name} does not support membership changes: its members are fixed")
        self.needs = getattr(self._membership, "needs", self.needs)

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source)

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Counts the leaving nodes as down, because they serve no clients until they rejoin."""
        return FaultImpact.holding(self._leaving(draw, nodes))

    def _leaving(self, draw: Mapping[str, Any], nodes: Sequence[str]) -> list[str]:
        if self._down_to is None:
            return [_one(draw, nodes)]
        return list(dict.fromkeys([*resolve(draw, nodes), *reversed(nodes)]))[: max(len(nodes) - self._down_to, 0)]

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        evidence: dict[str, Evidence] = {}
        for node in self._leaving(fault.draw, cluster.nodes):
            evidence[node] = await self._leave(cluster, fault, node)
            if evidence[node].status is not Status.APPLIED:
                break
        left = [node for node, one in evidence.items() if one.status is not Status.SKIPPED]
        return Injection({"nodes": left or list(evidence)}, evidence)

    async def _leave(self, cluster: Cluster, fault: Fault, node: str) -> Evidence:
        before = await self._members_soon(cluster)
        if why := _refusal(node, before, self._down_to or max(LEAST, len(cluster.nodes) // 2 + 1), cluster.nodes):
            return Evidence(Status.SKIPPED, {"members": _plain(before)}, why)
        left = self._left.setdefault(fault.id, [])
        left.append(node)  # recorded first, so that a partial change is also healed
        evidence = await self._change(cluster, node, self._target().leave, belongs=False)
        if evidence.status is Status.SKIPPED:
            left.remove(node)
        return evidence

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        left, evidence = self._left.get(fault.id, []), {}
        for node in list(left):
            evidence[node] = await self._join(cluster, node)
            if evidence[node].status is not Status.APPLIED:
                break
            left.remove(node)
        return evidence

    async def teardown(self, cluster: Cluster) -> None:
        """Adds the removed nodes back to the cluster. Raises `HarnessError` if a node cannot rejoin."""
        out = list(dict.fromkeys(node for left in self._left.values() for node in left))
        self._left.clear()
        for node in out:
            evidence = await self._join(cluster, node)
            if evidence.status is not Status.APPLIED:
                raise HarnessError(f"{node} could not join the cluster again: {evidence.why}")

    async def _join(self, cluster: Cluster, node: str) -> Evidence:
        """Adds `node` to the cluster. Retries until the node is a member or the `patience` timeout expires."""
        deadline = asyncio.get_running_loop().time() + self.patience_s
        while True:
            try:
                members = await self._members(cluster)
            except HarnessError as problem:
                evidence = Evidence(Status.INDETERMINATE, why=str(problem))
            else:
                if node in members:
                    return Evidence(Status.APPLIED, {"members": _plain(members)})
                evidence = await self._join_once(cluster, node)
            if evidence.status is Status.APPLIED:
                return evidence
            if asyncio.get_running_loop().time() >= deadline:
                # The status `skipped` would wrongly mean that there was nothing to heal.
                return Evidence(Status.INDETERMINATE, evidence.measured, evidence.why)
            await asyncio.sleep(LOOK_S)

    async def _join_once(self, cluster: Cluster, node: str) -> Evidence:
        try:
            return await self._change(cluster, node, self._target().join, belongs=True)
        except NodeError as problem:
            await asyncio.sleep(_RESTART_PAUSE_S)
            return Evidence(Status.INDETERMINATE, why=str(problem))

    async def _change(
        self, cluster: Cluster, node: str, act: Callable[[Cluster, str], Awaitable[None]], *, belongs: bool
    ) -> Evidence:
        """Requests one membership change, and polls the member list until the change appears.

        `belongs` is true if `node` should be a member afterwards. Polling ends when the `patience` timeout expires.
        Raises `NodeError` if a joining node fails to start, or exits.
        """
        pending = ""
        try:
            await act(cluster, node)
        except Failed as refused:
            return Evidence(Status.SKIPPED, why=f"the target refused: {refused.error}")
        except Indeterminate as problem:
            pending = f"the target did not answer: {problem.error}"
        deadline = asyncio.get_running_loop().time() + self.patience_s
        while True:
            try:
                members = await self._members(cluster)
                if (node in members) is belongs:
                    return Evidence(Status.APPLIED, {"members": _plain(members)}, pending)
                seen: dict[str, Any] = {"members": _plain(members)}
            except HarnessError as problem:
                seen, pending = {}, pending or str(problem)
            if belongs and await _has_exited(cluster, node):
                raise NodeError(f"{node} exited before it became a member")
            if asyncio.get_running_loop().time() >= deadline:
                why = pending or "the target confirmed the change, but its list of members does not show it"
                return Evidence(Status.INDETERMINATE, seen, why)
            await asyncio.sleep(LOOK_S)

    async def _members_soon(self, cluster: Cluster) -> set[str]:
        """Returns the members. Retries until `patience` expires, because the cluster may have no leader yet."""
        deadline = asyncio.get_running_loop().time() + self.patience_s
        while asyncio.get_running_loop().time() < deadline:
            with suppress(HarnessError):
                return await self._members(cluster)
            await asyncio.sleep(LOOK_S)
        return await self._members(cluster)

    async def _members(self, cluster: Cluster) -> set[str]:
        return set(await self._target().members(cluster))

    def _target(self) -> Membership:
        assert self._membership is not None, "meet() must be called before the run"
        return self._membership


async def _has_exited(cluster: Cluster, node: str) -> bool:
    """Returns whether a node is down, although no fault keeps it down."""
    if cluster.processes is None or node in down.held(cluster):
        return False
    return not (await cluster.processes.alive()).get(node, True)


def _one(draw: Mapping[str, Any], nodes: Sequence[str]) -> str:
    drawn = resolve(draw, nodes)
    return drawn[_random.Random(draw["seed"] + 1).randrange(len(drawn))]


def _refusal(node: str, members: set[str], least: int, nodes: Sequence[str]) -> str:
    if node not in members:
        return "it is not a member"
    left = len(members) - 1
    if left < least:
        return f"only {left} of {len(nodes)} nodes would remain members"
    return ""


def _plain(members: set[str]) -> list[str]:
    return sorted(members)
