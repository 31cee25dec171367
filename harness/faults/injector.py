"""Injects and heals the faults of a schedule, and tracks which of them are active.

A fault counts as active as soon as injection begins. The partial effects of a failed or cancelled injection are
therefore healed too.

If the plan sets `keep_quorum`, a fault that would leave no quorum is skipped and the reason is recorded. No
substitute fault is generated. A substitute would depend on the other active faults, and faults must depend only on
the seed.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from random import Random
from typing import Any

from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.contracts.abilities import Signal
from splitbrain.harness.contracts.cluster import PACKETS, Cluster
from splitbrain.harness.contracts.nemesis import ONE_PRIMARY, PRIMARIES, FaultImpact, Nemesis
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.faults.schedules import board_of
from splitbrain.harness.faults.timing import Scene, timing_of
from splitbrain.harness.generators import any as any_of
from splitbrain.harness.generators import concat, protocol, synchronize
from splitbrain.harness.generators import nemesis as on_nemesis
from splitbrain.harness.generators.protocol import PENDING, Answer, Context, Generator, Liftable
from splitbrain.harness.history.faults import Effect, Evidence, Fault, Status, description_of
from splitbrain.harness.history.operation import WRITE, Operation, Type
from splitbrain.harness.plans.nemesis_options import Aimed
from splitbrain.harness.verdicts.crashes import AFTERMATH_NS
from splitbrain.harness.verdicts.partition_sides import Side, sides

# Tracks the active faults of a run: which nodes may be down, and which links may be cut.
#
# A fault is registered before injection begins, and is removed once the heal is confirmed.
# `harness.verdicts.partition_sides` uses the same rule. With this information, the harness can preserve a quorum, and
# the watchdog can avoid restarting a node that a fault keeps down. Each fault is assumed to have its worst possible
# impact. Faults that only degrade nodes (clocks, packets, CPU time) have no impact.
#
# A quorum survives while more than half of the nodes are on the majority side, as defined by `partition_sides`.
# Counting connected components instead would rule out ring and bridge partitions. In those partitions, different nodes
# can reach different majorities.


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


_NETWORK = frozenset({"partition", "reject", *PACKETS})


def healing(injectors: Iterable[FaultInjector]) -> Generator:
    """Returns a generator that heals all active faults.

    The set of active faults is read when the generator is first polled. Each fault is healed on the thread of the
    nemesis that injected the fault. The network is healed first, because a node may need its peers in order to start.
    """
    return Healing(tuple(injectors))


@protocol.node
class Healing(Generator):
    """A generator that heals faults. It heals every fault that is active at the time of its first poll."""

    injectors: tuple[FaultInjector, ...]

    def op(self, ctx: Context) -> Answer:
        network = [one for one in self.injectors if one.needs_healing and one.affects_network]
        others = [one for one in self.injectors if one.needs_healing and not one.affects_network]
        if not (network and others):
            return _stopping(self.injectors).op(ctx)
        healed = [on_nemesis(one.nemesis.family, synchronize(None)) for one in network]
        return concat(_stopping(network), *healed, _stopping(others)).op(ctx)


def _stopping(injectors: Iterable[FaultInjector]) -> Generator:
    return any_of(*(on_nemesis(one.nemesis.family, synchronize(_Stops(one))) for one in injectors))


@protocol.node
class _Stops(Generator):
    """A generator of the operations that heal one injector's faults.

    The operations are chosen only after any heal in progress has finished.
    """

    injector: FaultInjector

    def op(self, ctx: Context) -> Answer:
        return concat(*self.injector.stops()).op(ctx)


class FaultInjector:
    """Executes the operations of a schedule by calling a nemesis, and tracks the active faults.

    `leaders` returns the current leaders. By default, the target is asked for its primaries. A handover waits at least
    `recovery_s` for each new leader.
    """

    def __init__(
        self,
        nemesis: Nemesis,
        cluster: Cluster,
        target: Target,
        in_force: InForce,
        leaders: Callable[[], Awaitable[Sequence[str]]] | None = None,
        recovery_s: float = 0,
    ) -> None:
        self.nemesis = nemesis
        self._cluster = cluster
        leaders = leaders or (lambda: target.primaries(cluster))
        self._scene = Scene(leaders, nemesis.interval_s, recovery_s, lambda: board_of(cluster))
        self._account = in_force
        self._faults: dict[str, Fault] = {}
        self.acknowledgements = Acknowledgements()
        self.last_number = 0
        """The highest number of a fault that was started."""
        self.is_healing = False
        """Whether the injector's latest operation is a heal."""

    @property
    def affects_network(self) -> bool:
        """Whether the nemesis cuts or degrades the links between nodes."""
        is_declared = description_of(self.nemesis).has(Effect.CUTS, Effect.DEGRADES)
        return is_declared or not _NETWORK.isdisjoint(self.nemesis.needs)

    @property
    def in_force(self) -> tuple[Fault, ...]:
        """The faults that are or may be active, oldest first."""
        return tuple(self._faults.values())

    @property
    def needs_healing(self) -> bool:
        """Whether `stops` has anything to do."""
        return bool(self._faults)

    def stops(self) -> Sequence[Liftable]:
        """Returns the operations that heal the active faults."""
        return [Operation(f"stop-{fault.family}", value={"fault": fault.id}) for fault in self.in_force]

    async def perform(self, op: Operation) -> dict[str, Any]:
        """Executes `start-<family>` or `stop-<family>`, and returns the completion value (`harness.history.faults`).

        Propagates errors from the nemesis or the cluster; the fault then still counts as active.
        """
        step, _, family = op.f.partition("-")
        assert family == self.nemesis.family, f"{op.f} is not for the nemesis {self.nemesis.family}"
        self.is_healing = step != "start"
        if (number := op.value["fault"].rpartition("-")[2]).isdecimal():  # a caller may choose other IDs
            self.last_number = max(self.last_number, int(number))
        done = await (self._stop(op.value["fault"]) if self.is_healing else self._start(op.value))
        return {**op.value, **done}

    async def heal_all(self) -> None:
        """Heals all active faults, newest first, and then tears down the nemesis. Idempotent.

        A failed step does not prevent the later steps. If any step failed, raises `HarnessError` at the end.
        """
        problems = []
        for fault in reversed(self.in_force):
            try:
                await self._stop(fault.id)
            except Exception as problem:
                problems.append(f"{fault.id} could not be healed: {problem}")
        try:
            await self.nemesis.teardown(self._cluster)
        except Exception as problem:
            problems.append(f"the nemesis {self.nemesis.family} could not clean up: {problem}")
        if problems:
            raise HarnessError("; ".join(problems))

    async def _start(self, value: Mapping[str, Any]) -> dict[str, Any]:
        draw, since = dict(value["draw"]), self._account.changes
        aim = await timing_of(draw.get("when")).wait(self._scene, draw)
        if draw.get("targets") == ONE_PRIMARY:
            draw[PRIMARIES] = [await self._one_primary(draw)]
        draw |= await self.nemesis.choose(self._cluster, draw)
        fault = Fault(value["fault"], self.nemesis.family, draw)
        toll = self.nemesis.toll(self._account.nodes, draw)
        if why := await self._account.enter(fault.id, toll, since):
            spared = {node: Evidence(Status.SKIPPED, why=why) for node in self._account.nodes if node in toll.nodes}
            return {"resolved": {}, "nodes": _plain(spared)}
        self._faults[fault.id] = fault
        injection = await self.nemesis.inject(self._cluster, fault)
        described = {"description": injection.description.to_json()} if injection.description else {}
        return {**described, "resolved": {**injection.resolved, **aim}, "nodes": _plain(injection.nodes)}

    async def _one_primary(self, draw: Mapping[str, Any]) -> str:
        """Any node stands in if no primary is known."""
        exposed = self.nemesis.nodes if isinstance(self.nemesis, Aimed) else self._cluster.nodes
        primaries = [name for name in exposed if name in draw[PRIMARIES]]
        return await self.acknowledgements.victim(primaries or exposed, draw.get("seed", 0))

    async def _stop(self, id: str) -> dict[str, Any]:
        fault = self._faults.get(id)
        if fault is None:
            return {"nodes": {}}
        evidence = await self.nemesis.heal(self._cluster, fault)
        confirmed = all(one.status is not Status.INDETERMINATE for one in evidence.values())
        description = description_of(self.nemesis, fault.draw)
        if description.has(Effect.EXCUSES_EXIT):
            self._account.excuse_exits(evidence)
        if confirmed:
            self._account.leave(id)
        if confirmed or not (self.affects_network or description.has(Effect.REMOVES)):
            del self._faults[id]  # otherwise the heal is retried after the load
        return {"nodes": _plain(evidence)}


def _plain(evidence: Mapping[str, Evidence]) -> dict[str, Any]:
    return {node: one.to_json() for node, one in evidence.items()}


# Chooses the node and the moment of a fault with `targets: one_primary`.
#
# The fault hits a primary that has acknowledged writes, because the loss of an idle shard costs the clients nothing. It
# begins right after that node's next acknowledgement, because a failover loses only what is not replicated yet.

_NEXT_WRITE_S_MAX = 1.0
"""The longest wait for an acknowledgement. Under the load of a situation, each node has several in that time."""


class Acknowledgements:
    """The nodes that have acknowledged a write of the load."""

    def __init__(self) -> None:
        self._writers: set[str] = set()
        self._awaited: dict[str, asyncio.Event] = {}

    def note(self, writer: str) -> None:
        self._writers.add(writer)
        if arrival := self._awaited.get(writer):
            arrival.set()

    async def victim(self, candidates: Sequence[str], seed: int) -> str:
        """Returns one of the candidates. If clients reach them only through proxies, any acknowledgement will do."""
        writing = [name for name in candidates if name in self._writers]
        chosen = Random(seed).choice(writing or candidates)
        arrival = asyncio.Event()
        self._awaited = dict.fromkeys([chosen] if writing else self._writers, arrival)
        if self._awaited:
            with suppress(TimeoutError):
                async with asyncio.timeout(_NEXT_WRITE_S_MAX):
                    await arrival.wait()
        return chosen


@protocol.node
class Acknowledging(Generator):
    """A generator that reports the acknowledged writes of its `child`. `writing` has the processes that await one."""

    listeners: tuple[Acknowledgements, ...]
    child: Generator
    writing: frozenset[int | None] = frozenset()

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        return op, None if child is None else Acknowledging(self.listeners, child, self.writing)

    def update(self, ctx: Context, event: Operation) -> Generator:
        writing = self.writing - {event.process}
        if event.type is Type.INVOKE and event.node and ctx.crew.effect_of(event) is WRITE:
            writing |= {event.process}
        elif event.type is Type.OK and event.node and event.process in self.writing:
            for listener in self.listeners:
                listener.note(event.node)
        return Acknowledging(self.listeners, self.child.update(ctx, event), writing)


# Generators that control the phases after the load. They may delay or skip a phase if faults are still active.


@protocol.node
class AfterLoad(Generator):
    """A generator that waits for all operations of the load to complete, and then runs `child`.

    This generator does not wait for heals in progress or for the nemesis threads in `unless`. Those threads may be
    starting a node that cannot come up until another fault is healed.
    """

    injectors: Sequence[FaultInjector]
    unless: Sequence[str]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        names = [*self.unless, *(one.nemesis.family for one in self.injectors if one.is_healing)]
        awaited = ctx.only(~sum(map(ctx.crew.nemesis, names)))
        return self.child.op(ctx) if awaited.free == awaited.threads else (PENDING, self)


@protocol.node
class IfConnected(Generator):
    """Runs `child` only if all network faults are healed, because partitioned nodes cannot be expected to converge."""

    injectors: Sequence[FaultInjector]
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if any(one.in_force and one.affects_network for one in self.injectors):
            return None, None
        return self.child.op(ctx)
