"""Holds a fault until another node has taken over, for a script's `until: failover` and a plan's `await_failovers`.

The wait begins when the fault is in force, and lasts at most the plan's time to recover. The plan's clock stands still
meanwhile (`_loads.plan_clock`). If the target reports no primary, the clients' writes show when the wait can end.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts._data_effects import WRITE, EffectOf
from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.faults import Status, family_of
from splitbrain.harness.contracts.faults.description import STARTING, description_of
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.judging._impact.failovers import WAIT, Ending
from splitbrain.harness.judging.answers import refused
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._faults.primaries import PrimaryWatch
from splitbrain.harness.running.execution._faults.promotion import Operator
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.execution.interpreter import Perform
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.time_to_recover import failover_wait_s
from splitbrain.harness.running.planning._script.entries import by_id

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
        if not is_served and refused(event.error):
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
                if not self._in_force.faults and OfTarget(self._experiment.target).promotion:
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
        is_reported, promotion = bool(self.watch.primaries), OfTarget(self._experiment.target).promotion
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
