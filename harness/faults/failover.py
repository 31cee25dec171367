"""What happens around a failover: the fault is held, the plan's clock stops, and the clients reconnect."""

import asyncio
import socket
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any

from splitbrain.harness.basics.plugins import Wrapper
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate, SyncClient
from splitbrain.harness.contracts.cluster import Cluster, Connection
from splitbrain.harness.contracts.workload import effects_of
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.faults.primaries import PrimaryWatch
from splitbrain.harness.faults.promotion import Operator
from splitbrain.harness.generators.protocol import NEVER, Answer, Context, Generator, Pending, node
from splitbrain.harness.history.answers import is_refused_cas
from splitbrain.harness.history.faults import STARTING, Status, description_of, family_of
from splitbrain.harness.history.operation import READ, WRITE, EffectOf, Operation, Type, state_of
from splitbrain.harness.interpreter.journal import Journal, Spawn
from splitbrain.harness.interpreter.workers import Perform, asynchronous, describe_error
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.loads import failover_wait_s
from splitbrain.harness.plans.script import by_id
from splitbrain.harness.verdicts.failovers import WAIT, Ending

# Holds a fault until another node has taken over, for a script's `until: failover` and a plan's `await_failovers`.
#
# The wait begins when the fault is in force, and lasts at most the plan's time to recover. The plan's clock stands
# still meanwhile (`PlanClock`). If the target reports no primary, the clients' writes show when the wait can
# end.

_PAUSE_S_MIN, _PAUSE_S_MAX, _PAUSE_SHARE = 0.05, 1.0, 0.1
"""The pause between two questions is a share of the wait so far, so a minute needs about 90 of them."""

_OPERATOR_S = 1.0
"""The time until a standby is promoted. The old primary can meanwhile accept writes that the standby lacks."""

_PROXY_S_MAX = 30.0
"""The time for a proxy to follow a failover. Pgpool-II first tries the old primary again, by default for 10 s."""

_VACANCY_SHARE = 1 / 3
"""The share of the time to recover after which an operator gives up on the primary. The rest is for its successor."""


class Writes:
    """What the clients' writes show of each node. `accepting` holds the nodes that acknowledged their latest write.

    `served` holds the nodes that have acknowledged a write since `restart`, and `resumed` those that had failed before.
    A write that is refused with the current value shows neither, because a standby can answer it from its copy.
    """

    def __init__(self, effect_of: EffectOf) -> None:
        self._effect_of = effect_of
        self._writing: set[int | None] = set()
        self._servers: dict[int | None, str] = {}
        self.accepting: dict[str, bool] = {}
        self.served: set[str] = set()
        self.resumed: set[str] = set()
        self._recent: set[int | None] = set()

    def restart(self) -> None:
        self.served, self.resumed, self._recent = set(), set(), set()

    def note_server(self, op: Operation, server: str) -> None:
        """Learns which node got an operation, before its completion arrives with the node of the client."""
        if op.process in self._writing:
            self._servers[op.process] = server

    def follow(self, event: Operation) -> None:
        if event.node is None or (event.process or 0) < 0:
            return
        if event.type is Type.INVOKE:
            if self._effect_of(event) is WRITE:
                self._writing.add(event.process)
                self._recent.add(event.process)
            return
        if event.process not in self._writing:
            return
        self._writing.remove(event.process)
        server = self._servers.pop(event.process, event.node)
        is_served = event.type is Type.OK
        if not is_served and is_refused_cas(event.error):
            return
        if is_served and event.process in self._recent:
            self.served.add(server)
            if self.accepting.get(server) is False:
                self.resumed.add(server)
        self.accepting[server] = is_served


class Takeovers:
    """Runs the waits of a plan, and lets `watch` ask for the primary whenever a fault ends."""

    def __init__(
        self,
        experiment: Experiment,
        cluster: Cluster,
        in_force: InForce,
        watch: PrimaryWatch,
        journal: Journal,
        spawn: Spawn,
    ) -> None:
        plan = experiment.plan
        self._experiment = experiment
        self._operator = Operator(experiment, cluster, in_force, watch, journal)
        self._in_force = in_force
        self.watch = watch
        self._journal = journal
        self._spawn = spawn
        self._script = by_id(plan.script)
        self._waits: dict[str, asyncio.Task[None]] = {}
        self._restarted: set[str] = set()
        self._scheduled_left = plan.await_failovers if experiment.load.has_clients else 0
        self._spacing_ns = round(plan.time * 1e9 / (plan.await_failovers + 1))
        self._next_wait_ns = journal.now() + self._spacing_ns
        self.writes = Writes(effects_of(experiment.workload))

    @property
    def is_waiting(self) -> bool:
        return any(not wait.done() for wait in self._waits.values())

    def follow_phase(self, phase: object) -> None:
        """Ends the waits with the load, which a violation may cut short."""
        if phase == "heal":
            self._scheduled_left = 0
            for wait in self._waits.values():
                wait.cancel()

    async def _stand_by(self, changes: int) -> None:
        """Lets the operator look for a primary, if no further fault comes for a while."""
        delay_s = _VACANCY_SHARE * failover_wait_s(self._experiment.plan, self._experiment.target)
        await asyncio.sleep(delay_s)
        if self._in_force.changes == changes:
            await self._operator.fill_vacancy(self._restarted, delay_s)

    def around(self, perform: Perform) -> Perform:
        """Returns a function that performs the operations of a nemesis, and begins the waits that follow them."""

        async def performed(op: Operation) -> Any:
            step = op.f.partition("-")[0]
            if step not in ("start", "stop"):
                return await perform(op)
            fault = op.value["fault"]
            if step == "start" and fault in self._script and self._script[fault].until:
                done = await self._start_held(fault, op, perform)
                self._note_restarts(op, done)
                return done
            if step == "stop" and self._in_force.impact(fault).nodes:
                self.watch.ask_aside()
            done = await perform(op)
            if step == "start":
                self._note_restarts(op, done)
            else:
                await self._operator.after_heal(fault)
                if not self._in_force.faults and self._experiment.target.promotion:
                    self._spawn(self._stand_by(self._in_force.changes))
            await self._hold_scheduled_fault()
            return done

        return performed

    def _note_restarts(self, start: Operation, done: Any) -> None:
        """Remembers the nodes that a fault may make start anew."""
        family, draw = family_of(start.value["fault"]), start.value.get("draw")
        nemeses = (nemesis for nemesis in self._experiment.nemeses if nemesis.family == family)
        if any(description_of(nemesis, draw).has(*STARTING) for nemesis in nemeses):
            self._restarted.update(done["nodes"])

    async def _start_held(self, fault: str, op: Operation, perform: Perform) -> Any:
        await self.watch.ask()
        done = await perform(op)
        if hit := [node for node, evidence in done["nodes"].items() if evidence["status"] == Status.APPLIED.value]:
            self._begin_wait(fault, hit)
        return done

    async def _hold_scheduled_fault(self) -> None:
        """Begins a wait if one is due, and the active faults call for a failover."""
        if not self._scheduled_left or self.is_waiting or self._journal.now() < self._next_wait_ns:
            return
        if self._in_force.retired:  # the remaining standbys may still follow that node, and lack every later write
            return
        if not set(self._experiment.system.serving).issuperset(self.watch.rivals):  # a proxy has detached that node
            return
        if self._deposing_fault():
            await self.watch.ask()  # the last report may be outdated
        if self._scheduled_left and not self.is_waiting and (fault := self._deposing_fault()):
            self._scheduled_left -= 1
            self._begin_wait(fault, self._in_force.impact(fault).nodes)

    def _deposing_fault(self) -> str | None:
        """Returns a scheduled fault that has taken a primary away from nodes that could replace it."""
        system = self._experiment.system
        for primary in self._primaries():
            peers = system.roles[system.node(primary).role]
            can_replace = self._in_force.has_quorum or (
                len(peers) <= 2 and len(self._in_force.running(system.serving)) > 0
            )
            if can_replace and not self._in_force.connected(self._in_force.running([primary])):
                faults = self._in_force.affecting(primary) - self._waits.keys() - self._script.keys()
                return min(faults, default=None)
        return None

    def _begin_wait(self, fault: str, hit: Collection[str]) -> None:
        self.writes.restart()
        self._waits[fault] = self._spawn(self._wait(fault, hit, self._journal.now(), self.watch.takeovers))

    async def _wait(self, fault: str, hit: Collection[str], began_ns: int, takeovers: int) -> None:
        is_reported, promotion = bool(self.watch.primaries), self._experiment.target.promotion
        limit_s = failover_wait_s(self._experiment.plan, self._experiment.target)
        primaries = list(self._primaries())  # their writes are about to fail
        details: dict[str, str] = {}
        ending = Ending.TIME_UP
        while (waited_s := (self._journal.now() - began_ns) / 1e9) < limit_s:
            if promotion and not details and waited_s >= _OPERATOR_S:
                details = await self._operator.promote(fault, hit, primaries, limit_s - waited_s)
            await asyncio.sleep(min(max(_PAUSE_SHARE * waited_s, _PAUSE_S_MIN), _PAUSE_S_MAX, limit_s - waited_s))
            if is_reported:
                await self.watch.ask()
            if self.watch.takeovers > takeovers:
                ending = Ending.FAILOVER
                await self._await_proxies(limit_s - waited_s)
                break
            if not is_reported and self._is_served_again():
                ending = Ending.RESUMED if self.writes.resumed else Ending.SERVED
                break
        self._journal.mark(WAIT, {"of": fault, "since_ns": began_ns, "ending": ending.value, **details})
        self._next_wait_ns = self._journal.now() + self._spacing_ns
        if ending is Ending.TIME_UP:  # another wait would most likely be as long, and in vain
            self._scheduled_left = 0

    async def _await_proxies(self, limit_s: float) -> None:
        """Waits until the clients reach a successor to which none is bound. A proxy may follow it much later."""
        if not set(self.watch.primaries).isdisjoint(self._experiment.system.serving):
            return
        self.writes.restart()
        with suppress(TimeoutError):
            async with asyncio.timeout(min(limit_s, _PROXY_S_MAX)):
                while not self.writes.served:  # noqa: ASYNC110 - `Writes` has no events
                    await asyncio.sleep(_PAUSE_S_MIN)

    def _is_served_again(self) -> bool:
        """Returns whether a node has begun to serve writes, or the nodes that ought to serve them do."""
        running = self._in_force.running(self._experiment.system.serving)
        if self.writes.resumed or self.writes.served.intersection(self._in_force.connected(running)):
            return True
        return self.writes.served.issuperset(running)

    def _primaries(self) -> Sequence[str]:
        """Returns the reported primaries, or else the nodes through which the clients can write."""
        return self.watch.primaries or [node for node, accepts in self.writes.accepting.items() if accepts]


# The clock of a plan's `time` and of its faults. It stands still while a fault waits for a failover.
#
# The clients keep the real time, but send only a few requests during a long wait.

THIN_RATE = 5
"""The writes a second during a wait. They measure the outage, and are those that a failover can lose."""

_THIN_READ_RATE = 50
"""Reads follow each other faster, or a load that mostly reads would seldom try a write."""

FULL_LOAD_S = 1.0
"""The first part of a wait, which has the plan's whole load. A thin one would miss a fast failover."""

_LOOK_NS = 50_000_000
"""The longest time by which the end of a wait is noticed late."""


class PlanClock:
    """The time that the waits have taken: `held_ns` in all, and `waited_ns` for the current one."""

    def __init__(self, takeovers: Takeovers) -> None:
        self.takeovers = takeovers
        self.held_ns = self.waited_ns = 0
        self.is_stopped = False
        self._latest_ns = 0

    def advance(self, time_ns: int) -> None:
        elapsed_ns = max(time_ns - self._latest_ns, 0) if self.is_stopped else 0
        self._latest_ns = max(time_ns, self._latest_ns)
        self.is_stopped = self.takeovers.is_waiting
        self.held_ns += elapsed_ns
        self.waited_ns = self.waited_ns + elapsed_ns if self.is_stopped else 0


@node
class OnPlanClock(Generator):
    """A generator that runs the whole load phase. Its `child` sees the plan's time."""

    clock: PlanClock
    child: Generator

    def op(self, ctx: Context) -> Answer:
        self.clock.advance(ctx.time)
        op, child = polled(self.child, ctx, -self.clock.held_ns)
        return op, None if child is None else OnPlanClock(self.clock, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        self.clock.advance(ctx.time)
        self.clock.takeovers.writes.follow(event)
        return OnPlanClock(self.clock, self.child.update(shifted(ctx, -self.clock.held_ns), event))


@node
class HeldFaults(Generator):
    """A generator within `OnPlanClock` that starts and heals no fault during a wait."""

    clock: PlanClock
    child: Generator

    def op(self, ctx: Context) -> Answer:
        if self.clock.is_stopped:
            return Pending(ctx.time + _LOOK_NS), self
        op, child = self.child.op(ctx)
        return op, None if child is None else HeldFaults(self.clock, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        return HeldFaults(self.clock, self.child.update(ctx, event))


@node
class Requests(Generator):
    """A generator within `OnPlanClock` whose `child` sees the real time. `due_ns` is that of its next thin request.

    If it `thins`, a long wait has at most `THIN_RATE` writes a second.
    """

    clock: PlanClock
    child: Generator
    thins: bool
    due_ns: int = 0

    def op(self, ctx: Context) -> Answer:
        held_ns = self.clock.held_ns
        due_ns = self.due_ns - held_ns
        if self.thins and self.clock.waited_ns > FULL_LOAD_S * 1e9 and ctx.time < due_ns:
            return Pending(due_ns), self
        op, child = polled(self.child, ctx, held_ns)
        if child is None:
            return op, None
        if not (isinstance(op, Operation) and self.clock.is_stopped):
            return op, Requests(self.clock, child, self.thins, self.due_ns)
        rate = _THIN_READ_RATE if ctx.crew.effect_of(op) is READ else THIN_RATE
        return op, Requests(self.clock, child, self.thins, ctx.time + held_ns + round(1e9 / rate))

    def update(self, ctx: Context, event: Operation) -> Generator:
        child = self.child.update(shifted(ctx, self.clock.held_ns), event)
        return Requests(self.clock, child, self.thins, self.due_ns)


def shifted(ctx: Context, offset_ns: int) -> Context:
    return Context(ctx.time + offset_ns, ctx.free, ctx.threads, ctx.random, ctx.crew)


def polled(child: Generator, ctx: Context, offset_ns: int) -> Answer:
    """Polls a generator whose clock is `offset_ns` ahead."""
    op, following = child.op(shifted(ctx, offset_ns))
    if isinstance(op, Pending) and op.until != NEVER:
        op = Pending(op.until - offset_ns)
    return op, following


# Moves clients away from a primary that was replaced, as an application's pool or service address does.
#
# A connection to a deposed primary may work for ever, so its client would never find the successor. The clients on the
# deposed primary's own node are on its side of the fault, and stay with it unless it was retired.


class Reconnecting:
    """The client of `node`. `make` creates a client that is bound to a node, which may be the successor of `node`.

    If a client `keeps_position` in a log, another cannot go on in its place: the process would seem to repeat or skip
    records. The operation is then indeterminate instead, because that ends the process and its client.
    """

    def __init__(
        self,
        make: Callable[[str], Client | SyncClient],
        node: str,
        in_force: InForce,
        takeovers: Takeovers,
        *,
        keeps_position: bool,
    ) -> None:
        self._keeps_position = keeps_position
        self._make = make
        self._node = node
        self._in_force = in_force
        self._watch = takeovers.watch
        self._writes = takeovers.writes
        self._client: Client | None = None
        self._home = node
        self._takeovers = self._watch.takeovers
        self._last_server: str | None = None

    @property
    def server(self) -> str:
        return self._named_server or self._home

    @property
    def _named_server(self) -> str | None:
        server = state_of(self._client).server
        return server if server in self._in_force.nodes else None

    @property
    def timeout_details(self) -> Mapping[str, Any]:
        return state_of(self._client).timeout_details

    @property
    def partial_completion(self) -> Operation | None:
        return state_of(self._client).partial_completion

    async def open(self) -> None:
        self._home, self._takeovers = self._in_force.stand_in_for(self._node), self._watch.takeovers
        client = asynchronous(self._make(self._home), name=f"client of {self._node}", loop=asyncio.get_running_loop())
        await client.open()
        self._client = client

    async def close(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            await client.close()

    async def invoke(self, op: Operation) -> Operation:
        if self._client is None or self._is_outdated():
            await self._reconnect()
        assert self._client is not None, "it has been opened"
        try:
            return await self._client.invoke(op)
        finally:
            self._last_server = self._named_server or self._last_server
            self._writes.note_server(op, self.server)

    def _is_outdated(self) -> bool:
        if self._home != self._in_force.stand_in_for(self._node):
            return True
        replaced = self._watch.replaced[self._takeovers :]
        return self._last_server != self._node and self._last_server in replaced

    async def _reconnect(self) -> None:
        if self._keeps_position:
            await self.close()
            raise Indeterminate({"type": "not-sent", "text": "the consumer has ended, because its server was replaced"})
        try:
            await self.close()
            await self.open()
        except Exception as problem:  # as for any client, `open` may raise any error, and nothing was sent
            raise Failed(describe_error("no-client", problem)) from problem


class Fenced(Wrapper[Cluster]):
    """A cluster as its clients see it: they cannot reach a retired node, even while it runs in order to rejoin."""

    def __init__(self, cluster: Cluster, in_force: InForce) -> None:
        super().__init__(cluster)
        self._in_force = in_force

    async def dial(self, node: str, port: int) -> socket.socket:
        self._refuse_if_retired(node)
        return await self.wrapped.dial(node, port)

    async def connect(self, node: str) -> Connection:
        self._refuse_if_retired(node)
        return await self.wrapped.connect(node)

    def _refuse_if_retired(self, node: str) -> None:
        if node in self._in_force.retired:
            raise ConnectionRefusedError(f"{node} was retired")
