"""Tracks the active faults of a run: which nodes may be down, and which links may be cut.

A fault is registered before injection begins, and is removed once the heal is confirmed.
`harness.judging.partition_sides` uses the same rule. With this information, the harness can preserve a quorum, and the
watchdog can avoid restarting a node that a fault keeps down. Each fault is assumed to have its worst possible impact.
Faults that only degrade nodes (clocks, packets, CPU time) have no impact.

A quorum survives while more than half of the nodes are on the majority side, as defined by `partition_sides`. Counting
connected components instead would rule out ring and bridge partitions. In those partitions, different nodes can reach
different majorities.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence

from splitbrain.harness.contracts._abilities.changes import Signal
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.judging._failures.crashes import AFTERMATH_NS
from splitbrain.harness.judging.partition_sides import Side, sides


class InForce:
    """Tracks the nodes and links that each active fault may affect. All nemeses of a run share one instance.

    With `keep_quorum`, `enter` rejects a fault that would leave no quorum. If `roles` names the nodes of each role,
    every role must keep a quorum.
    """

    def __init__(
        self, nodes: Sequence[str], *, keep_quorum: bool = False, roles: Mapping[str, Sequence[str]] | None = None
    ) -> None:
        self._roles = roles or {"": nodes}
        self.nodes = tuple(nodes)
        self.keep_quorum = keep_quorum
        self.changes = 0
        """The number of times a fault has started or ended. Callers compare two readings to detect a change."""
        self.changed = Signal()
        self.retired: dict[str, str] = {}
        """The successor of each primary that a promotion has replaced, and that has not rejoined. It stays down."""
        self._impacts: dict[str, FaultImpact] = {}
        self._healed: dict[str, tuple[FaultImpact, int]] = {}
        self._next_heal = asyncio.Event()
        self._crashed: set[str] = set()
        self._excused_until_s: dict[str, float] = {}
        self._protected: dict[str, tuple[str, str]] = {}
        self._restarting: dict[str, asyncio.Lock] = {node: asyncio.Lock() for node in self.nodes}

    def protect(self, fault: str, node: str, reason: str) -> None:
        """Makes `enter` reject a fault for this reason if the fault would keep the node down."""
        self._protected[fault] = node, reason

    async def enter(self, fault: str, toll: FaultImpact, since: int | None = None) -> str | None:
        """Registers a fault that is about to be injected.

        If the watchdog is restarting a node that the fault will keep down, waits for the restart first. Returns None on
        success, or the reason why the fault must not be injected.

        `since` is the value that `changes` had when the fault was requested. In the history, a fault starts at its
        request. The quorum check therefore includes every fault that has been active since the request.
        """
        protected, why = self._protected.pop(fault, (None, None))
        if protected in toll.held:
            return why
        since = self.changes if since is None else since
        for node in self.nodes:
            if node in toll.held:
                async with self._restarting[node]:
                    pass
        # There is no await below, so concurrent faults are checked one at a time.
        if self.keep_quorum and (reason := self._refusal(toll, since)):
            return reason
        self._impacts[fault] = toll
        self.changes += 1
        self.changed.fire()
        return None

    def leave(self, fault: str) -> None:
        """Removes a fault once it is confirmed to be healed. Ignores unknown ids."""
        toll = self._impacts.pop(fault, None)
        if toll is not None:
            self.changes += 1
            self.changed.fire()
            self._healed[fault] = toll, self.changes
            self._next_heal.set()
            self._next_heal = asyncio.Event()

    def retire(self, node: str, successor: str) -> None:
        self.retired[node] = successor
        self.changes += 1
        self.changed.fire()

    def reinstate(self, node: str) -> None:
        del self.retired[node]
        self.changes += 1
        self.changed.fire()

    def stand_in_for(self, node: str) -> str:
        """Returns the node itself, or the last of its successors if it is retired."""
        for _ in self.retired:
            node = self.retired.get(node, node)
        return node

    async def next_heal(self) -> None:
        """Waits until a fault is confirmed to be healed."""
        await self._next_heal.wait()

    @property
    def faults(self) -> tuple[str, ...]:
        """The ids of the faults that are or may be active, oldest first."""
        return tuple(self._impacts)

    def impact(self, fault: str) -> FaultImpact:
        """Returns the impact of a fault, which is empty unless the fault is active."""
        return self._impacts.get(fault, FaultImpact())

    def affecting(self, node: str) -> set[str]:
        """Returns the active faults that stop the node, or drop packets to it."""
        return {fault for fault, toll in self._impacts.items() if node in toll.nodes}

    @property
    def has_quorum(self) -> bool:
        """Whether the active faults leave every role a quorum."""
        return self._refusal(FaultImpact(), self.changes) is None

    def held(self, node: str) -> bool:
        """Returns whether an active fault, or its retirement, keeps the node down."""
        return node in self.retired or any(node in toll.held for toll in self._impacts.values())

    def running(self, nodes: Iterable[str]) -> list[str]:
        """Returns the nodes that no fault has stopped or paused, and that are not retired."""
        down = set(self.retired).union(*(toll.down for toll in self._impacts.values()))
        return [node for node in nodes if node not in down]

    def connected(self, nodes: Iterable[str]) -> list[str]:
        """Returns the nodes that are cut off from fewer than half of all nodes."""
        return [node for node in nodes if 2 * sum(self.is_cut(other, node) for other in self.nodes) < len(self.nodes)]

    def is_cut(self, sender: str, receiver: str) -> bool:
        """Returns whether an active fault drops the packets from `sender` to `receiver`."""
        return any(sender in toll.drops.get(receiver, ()) for toll in self._impacts.values())

    def crashed(self, node: str, is_down: bool) -> None:
        """Records that a node crashed or recovered. A crashed node counts as down in the quorum check."""
        (self._crashed.add if is_down else self._crashed.discard)(node)

    def excuse_exits(self, nodes: Iterable[str]) -> None:
        """Records that a fault which has just been healed may still make the nodes exit."""
        until_s = asyncio.get_running_loop().time() + AFTERMATH_NS / 1e9
        self._excused_until_s |= dict.fromkeys(nodes, until_s)

    def is_exit_excused(self, node: str, *, age_s: float) -> bool:
        """Returns whether a healed fault may have made the node exit `age_s` ago."""
        exited_s = asyncio.get_running_loop().time() - age_s
        return node in self._excused_until_s and exited_s <= self._excused_until_s[node]

    def restarting(self, node: str) -> asyncio.Lock:
        """Returns the lock that is held during the restart of a crashed node.

        A fault that stops the node waits for this lock.
        """
        return self._restarting[node]

    def _refusal(self, toll: FaultImpact, since: int) -> str | None:
        late = {fault: struck for fault, (struck, when) in self._healed.items() if when > since}
        beside = {fault: one for fault, one in {**late, **self._impacts}.items() if one.nodes}
        impacts = [*beside.values(), toll]
        down = self._crashed.union(self.retired, *(one.down for one in impacts))
        cut = {(node, sender) for one in impacts for node, senders in one.drops.items() for sender in senders}
        seen = sides(self.nodes, down, cut, list(self._roles.values()))
        others = ", ".join([*beside, *(f"the crash of {node}" for node in sorted(self._crashed))])
        with_them = f", beside {others}" if others else ""
        for role, nodes in self._roles.items():
            left = sum(seen[node] is Side.MAJORITY for node in nodes)
            if 2 * left <= len(nodes):
                counted = f"{left} of {len(nodes)} {role} nodes" if role else f"{left} of {len(nodes)} nodes"
                return f"no quorum would be left{with_them}: {counted} would still see a majority"
        return None
