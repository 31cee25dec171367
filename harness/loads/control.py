"""What a test can do to the running system, whatever its language.

`Controls` holds the means of one run, and a `Session` is one test's use of them. A `scenario` reaches its session
over JSON Lines, and a test command through the `fault_api`.
"""

import asyncio
import json
import tempfile
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from itertools import count
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any, cast

from splitbrain.harness.basics.errors import NodeError, Unsupported, UsageError
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.abilities import (
    AIMED_FAULTS,
    CLIENTS,
    as_running,
    probing,
)
from splitbrain.harness.contracts.aimed_faults import (
    AT_REQUEST,
    TRIGGER,
    Aim,
    AimsAtRequests,
    Hit,
    Trigger,
    TriggerHit,
    Triggers,
    description_of_hit,
    triggers_of,
)
from splitbrain.harness.contracts.client import Endpoint
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import (
    FAILOVER,
    HANDOVER,
    IN_ORDER,
    IN_TEST,
    LEFT_BY,
    ROLLING,
    ROTATION,
    Block,
    Nemesis,
    clients_of,
    name_in_messages,
)
from splitbrain.harness.contracts.scenario import FaultNotApplied
from splitbrain.harness.contracts.system import Command, Finished, HealthCheck, SystemNode
from splitbrain.harness.faults.injector import FaultInjector, InForce
from splitbrain.harness.history.faults import FaultDescription, Status, description_of
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.interpreter.journal import Journal, Spawn
from splitbrain.harness.loads.load import PlannedFaults
from splitbrain.harness.observers.health import accepts
from splitbrain.harness.observers.monitors import perform_on_time
from splitbrain.harness.plans.admission import how_to_prepare_nemesis, nemesis_for_test
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.script import number_of

if TYPE_CHECKING:
    from splitbrain.harness.loads.load import Stage


# Injects the faults that a test asks for. They take the same path as a plan's, and leave the same evidence.

_SERIES = (FAILOVER, HANDOVER, ROLLING, ROTATION)

_FIRST_PROCESS = -100
"""The highest process number of the test's faults. Those of a plan's nemeses and of the harness are above it."""

_NUMBERS_OF_PLAN = 100_000
"""The fault numbers that are left to the plan if it injects the same family as the test."""


@dataclass(frozen=True, slots=True)
class Drawn:
    """A fault whose parameters are chosen, and that has yet to start."""

    id: str
    injector: FaultInjector
    draw: Mapping[str, Any]
    description: FaultDescription


class OwnFaults:
    """The faults of a run's tests. Each new injector is added to `injectors`, which the run heals at its end."""

    def __init__(
        self,
        experiment: Experiment,
        cluster: Cluster,
        in_force: InForce,
        journal: Journal,
        injectors: list[FaultInjector],
    ) -> None:
        self._experiment = experiment
        self._cluster = cluster
        self._in_force = in_force
        self._journal = journal
        self._all_injectors = injectors
        self._injectors: dict[str, FaultInjector] = {}
        self._counts = Counter[str]()
        self._active: dict[str, FaultInjector] = {}
        self._hidden: dict[str, list[str]] = {}
        self._busy_processes: set[int] = set()
        self._capabilities: Mapping[str, str | None] | None = None

    @property
    def hidden(self) -> set[str]:
        """The nodes whose connections with the test an active fault disrupts."""
        return {node for id in self._active for node in self._hidden.get(id, ())}

    async def draw(self, family: str, options: Mapping[str, Any]) -> Drawn:
        """Returns the next fault of a nemesis. Raises `UsageError`."""
        injector = await self._injector(family, options)
        self._counts[family] += 1
        number = self._counts[family]
        draw = injector.nemesis.draw(self._experiment.streams.stream(f"scenario/{family}/{number}"))
        if draw.get("when") in _SERIES:
            raise UsageError(f"{family}: `when: {draw['when']}` selects a series of faults: inject each in a loop")
        if draw.get("when") == IN_ORDER:
            draw = {**draw, "number": number}
        reserved = _NUMBERS_OF_PLAN if family in self._experiment.plan.families else 0
        return Drawn(f"{family}-{reserved + number}", injector, draw, description_of(injector.nemesis, draw))

    async def start(self, fault: Drawn) -> str:
        """Injects a fault. If the nemesis skips it on every node, returns the reason."""
        self._active[fault.id] = fault.injector
        fields = {"draw": {**fault.draw, IN_TEST: True}, "description": fault.description.to_json()}
        started = await self._record("start", fault.id, fault.injector, **fields)
        self._hidden[fault.id] = clients_of(started["resolved"])
        evidence = started["nodes"].values()
        if any(found["status"] != Status.SKIPPED for found in evidence):
            return ""
        await self.heal(fault.id)
        reasons = dict.fromkeys(found["why"] for found in evidence if found.get("why"))
        return f"{name_in_messages(fault.id)} was not applied: {'; '.join(reasons) or 'it selects no node'}"

    async def heal(self, id: str, left_by: str | None = None) -> list[str]:
        """Heals a fault unless that has been done, and returns the nodes on which it was undone.

        `left_by` names the test that has ended without healing it.
        """
        if (injector := self._active.pop(id, None)) is None:
            return []
        try:
            stopped = await self._record("stop", id, injector, **({LEFT_BY: left_by} if left_by else {}))
        except asyncio.CancelledError:  # the test has ended meanwhile, and the heal is repeated
            self._active[id] = injector
            raise
        return [node for node, found in stopped["nodes"].items() if found["status"] == Status.APPLIED]

    def in_order_of_healing(self, ids: Sequence[str]) -> list[str]:
        """Returns the faults newest first, but those of the network before all others: a node may need it to start."""
        on_network = [id for id in ids if id in self._active and self._active[id].affects_network]
        return [*on_network, *(id for id in reversed(ids) if id not in on_network)]

    async def _record(self, step: str, id: str, injector: FaultInjector, **fields: Any) -> Mapping[str, Any]:
        op = Operation(f"{step}-{id.rpartition('-')[0]}", value={"fault": id, **fields})
        process = next(number for number in count(_FIRST_PROCESS, -1) if number not in self._busy_processes)
        self._busy_processes.add(process)
        try:
            return await self._journal.perform(process, op, partial(perform_on_time, self._journal, injector))
        finally:
            self._busy_processes.remove(process)

    async def _injector(self, family: str, options: Mapping[str, Any]) -> FaultInjector:
        """Returns the injector for these options. Equal faults share one, because a nemesis may keep state."""
        key = json.dumps([family, options], sort_keys=True)
        if key not in self._injectors:
            nemesis = nemesis_for_test(self._experiment, family, options)
            await self._require(nemesis, options.get(TRIGGER))
            await nemesis.setup(self._cluster)
            self._injectors[key] = FaultInjector(nemesis, self._cluster, self._experiment.target, self._in_force)
            self._all_injectors.append(self._injectors[key])
        return self._injectors[key]

    async def _require(self, nemesis: Nemesis, trigger: Any) -> None:
        if self._capabilities is None:
            self._capabilities = await _capabilities_of(self._experiment.cluster_class)
        for need in sorted(nemesis.needs):
            if reason := self._capabilities.get(need, "it does not support this fault"):
                raise Unsupported(f"cluster {self._cluster.name} does not support {nemesis.family}: {reason}")
        unprepared = set(filter(_needs_preparation, nemesis.needs - self._experiment.needs))
        if unprepared - {AIMED_FAULTS}:
            raise UsageError(
                f"the nodes must be prepared for {nemesis.family} before they start: "
                f"{how_to_prepare_nemesis(self._experiment, nemesis.family)}"
            )
        awaits_log = isinstance(trigger, Mapping) and "log" in trigger
        if unprepared and not awaits_log and not any(map(_tracks_files, self._experiment.needs)):
            raise UsageError(
                f"the nodes must be prepared for {nemesis.family} at an event on a file before they start: "
                f"{how_to_prepare_nemesis(self._experiment, 'power')}"
            )


async def _capabilities_of(kind: type[Cluster]) -> Mapping[str, str | None]:
    return kind.capabilities() if kind.is_supervised else await asyncio.to_thread(kind.probe)


def _needs_preparation(capability: str) -> bool:
    """Returns whether a cluster may need to know of a capability when it creates the disks and control groups."""
    return _tracks_files(capability) or capability in ("corrupt", "memory", "cpu")


def _tracks_files(capability: str) -> bool:
    return capability.startswith("disk-") or capability in ("power-loss", AIMED_FAULTS)


# What a test can do with a node, apart from faults: run a command, read the logs, and wait until it is ready.

_COMMAND_LOG = "test-commands"

_PAUSE_S = 0.1
_HEALTH_PAUSE_S = 0.5
"""The pause between health checks. Each starts a process, which costs more than a connection attempt."""

_CONNECT_S = 1.0

_FIRST_LISTEN_S = 15.0
"""How long a declared port gets to open before the test begins. It may be unused, so the wait then ends silently."""


class Services:
    """The nodes as tests see them. `commands` has the time of each command that the test ran, and whether it succeeded.

    `hidden` returns the nodes that a fault on the test's connections may keep from being seen as ready.
    """

    def __init__(self, experiment: Experiment, cluster: Cluster, hidden: Callable[[], Collection[str]]) -> None:
        self._hidden = hidden
        self._target = experiment.target
        self._system = experiment.system
        self._cluster = cluster
        self.names = experiment.system.names
        self._listening: dict[str, int] = {}
        self._unseen = [node.name for node in self._unchecked()]
        """The nodes without a health check whose ports have not been tried."""
        self.commands: list[tuple[int, bool]] = []

    async def await_ports(self) -> None:
        """Waits until each node without a health check accepts connections on a port that it declares."""
        self._unseen.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(_FIRST_LISTEN_S):
                await asyncio.gather(*map(self._await_any_port, self._unchecked()))

    def host(self, node: str) -> str:
        """Returns the address at which commands reach a node."""
        return self._cluster.place(node).addresses[node]

    def endpoints(self) -> dict[str, dict[str, Any]]:
        """Returns the fields of each node's `Endpoint`."""
        return {node.name: asdict(self._endpoint_of(node)) for node in self._system.nodes}

    async def are_ready(self, names: Iterable[str]) -> bool:
        """Waits until the nodes are as ready as when the test began. Returns false after `ready_timeout`."""
        nodes = [as_running(self._cluster, self._system.node(name)) for name in names]
        try:
            async with asyncio.timeout(self._system.ready_timeout_s):
                for node in nodes:
                    await self._await_ready(node)
        except TimeoutError, NodeError:
            return False
        return True

    async def run(self, node: str, argv: Sequence[str], timeout_s: float | None) -> dict[str, Any]:
        began_ns = self._cluster.now()
        finished = await self._execute(node, Command(tuple(argv), timeout_s=timeout_s, log=_COMMAND_LOG))
        self.commands.append((began_ns, finished.status == 0))
        return asdict(finished)

    async def count_requests(self, caller: str, callee: str) -> int:
        callers, callees = [CLIENTS] if caller == CLIENTS else self._select(caller), self._select(callee)
        dependencies = self._cluster.traffic()["dependencies"]
        chosen = (calls for calls in dependencies if calls["caller"] in callers and calls["callee"] in callees)
        return sum(sum(calls["sent"].values()) for calls in chosen)

    def _select(self, name: str) -> list[str]:
        known = {*self._system.names, *filter(None, self._system.roles)}
        if name not in known:
            raise UsageError(no_such("role or node", name, known))
        return self._system.select([name])

    async def logs(self, node: str) -> str:
        """Returns what the node's programs have logged so far."""
        with tempfile.TemporaryDirectory(prefix="splitbrain-logs-") as directory:
            await self._cluster.collect_logs(Path(directory))
            files = sorted(file for file in Path(directory, node).glob("*") if not _is_of_test(file))
            return "".join(file.read_text(encoding="utf-8", errors="replace") for file in files if file.is_file())

    def _endpoint_of(self, node: SystemNode) -> Endpoint:
        return self._target.endpoint_of(self._system.names, node.name) or Endpoint(next(iter(node.ports), None))

    async def _await_ready(self, node: SystemNode) -> None:
        if node.one_shot:
            return
        while node.health and not await self._is_healthy(node.name, node.health):  # noqa: ASYNC110
            await asyncio.sleep(_HEALTH_PAUSE_S)
        if node.name not in self._hidden():
            await self._await_answer(node)
            return
        with suppress(TimeoutError, NodeError):
            await asyncio.wait_for(self._await_answer(node), _FIRST_LISTEN_S)

    async def _await_answer(self, node: SystemNode) -> None:
        if node.name in self._unseen:
            with suppress(TimeoutError):
                limit_s = min(_FIRST_LISTEN_S, self._system.ready_timeout_s / 2)
                await asyncio.wait_for(self._await_any_port(node), limit_s)
            self._unseen = [name for name in self._unseen if name != node.name]
        elif node.name in self._listening:
            while not await accepts(self._cluster, node.name, self._listening[node.name], _CONNECT_S):  # noqa: ASYNC110
                await asyncio.sleep(_PAUSE_S)
        with probing():
            await self._target.node_ready(self._cluster, node.name)

    def _unchecked(self) -> list[SystemNode]:
        return [node for node in self._system.nodes if node.ports and not (node.health or node.one_shot or node.idle)]

    async def _await_any_port(self, node: SystemNode) -> None:
        while True:
            for port in node.ports:
                if await accepts(self._cluster, node.name, port, _CONNECT_S):
                    self._listening[node.name] = port
                    return
            await asyncio.sleep(_PAUSE_S)

    async def _is_healthy(self, node: str, check: HealthCheck) -> bool:
        command = check.command if isinstance(check.command, Command) else check.command(self._cluster.place(node))
        try:
            return (await self._execute(node, command)).status == 0
        except NodeError:  # the node may be waiting for its restart
            return False

    async def _execute(self, node: str, command: Command) -> Finished:
        return await self._cluster.execute(node, command)


def _is_of_test(log: Path) -> bool:
    return log.stem == _COMMAND_LOG or log.name.startswith(("command-", ".command-"))


# The means with which the tests of one run act on the system. Tests that run at the same time share them.


class Controls:
    """The faults of all tests, whether they start at once or wait for a message, and the nodes' recovery from them."""

    def __init__(self, stage: Stage, planned: PlannedFaults) -> None:
        self._stage = stage
        self._planned = planned
        experiment, cluster = stage.experiment, stage.cluster
        self.faults = OwnFaults(experiment, cluster, stage.in_force, stage.journal, stage.to_heal)
        self.services = Services(experiment, cluster, lambda: self.faults.hidden)
        self._interceptions = Interceptions(experiment, cluster, self.faults, stage.spawn)
        self._exchanges = Exchanges(self.faults, stage.spawn)
        self._has_awaited_recovery = planned.healed.is_set()

    async def draw(self, family: str, options: Mapping[str, Any]) -> Drawn:
        """Returns the next fault of a nemesis. Raises `UsageError`."""
        fault = await self.faults.draw(family, options)
        self._stage.monitors.expect_faults()
        return fault

    async def start(self, fault: Drawn, caller: str | None) -> str:
        """Injects a fault, or aims it at a request. Returns why it was not applied, if that is known already.

        `caller` is the node on which the test runs, if any. A fault that starts at once must not stop that node.
        """
        if fault.draw.get("when") == AT_REQUEST:
            await self._interceptions.aim(fault)
            return ""
        if caller is not None and fault.injector.nemesis.block_of is None:
            self._stage.in_force.protect(fault.id, caller, _protection(caller))
        if fault.draw.get("when") == TRIGGER:
            await self._interceptions.arm(fault)
            return ""
        return await self._exchanges.start(fault)

    async def has_matched(self, id: str) -> bool:
        return not self._exchanges.is_waiting(id) and await self._interceptions.has_matched(id)

    async def disarm(self, id: str) -> str:
        """Stops waiting for the message of a fault. Returns why the fault was not applied, if it was not."""
        return await self._interceptions.disarm(id) or await self._exchanges.disarm(id)

    async def heal(self, id: str, left_by: str | None = None) -> list[str]:
        """Heals a fault, and returns the nodes that it no longer keeps down. `left_by` is a test that has ended."""
        in_force = self._stage.in_force
        held = [node for node in self._stage.cluster.nodes if in_force.held(node)]
        healed = await self.faults.heal(id, left_by)
        return [node for node in healed if node in held and not in_force.held(node)]

    async def await_ready(self, nodes: Sequence[str]) -> None:
        """Waits for nodes that a heal has started, also beyond their limit while the plan's faults may delay them.

        Raises `NodeError`.
        """
        while True:
            may_be_disturbed = self._planned.is_under_way
            if await self.services.are_ready(nodes):
                return
            if not may_be_disturbed:
                within = format_duration(self._stage.experiment.system.ready_timeout_s)
                raise NodeError(f"{', '.join(nodes)} did not become ready again within {within} (ready_timeout)")
            await asyncio.sleep(1)

    async def stop_planned_faults(self) -> None:
        """Heals the plan's faults, and lets the nodes recover. The claim `healthy` judges those that do not."""
        self._planned.stop()
        await self._planned.healed.wait()
        if not self._has_awaited_recovery:
            is_held = self._stage.in_force.held
            await self.services.are_ready(node for node in await self._returning() if not is_held(node))
            self._has_awaited_recovery = True

    def advice(self, stopping_call: str) -> str:
        """Returns what to tell the author of a test that fails while the plan's faults overlap with its own."""
        return self._planned.advice(stopping_call) if self._planned.is_under_way else ""

    async def _returning(self) -> list[str]:
        """Returns the nodes that are running, or that their restart policy may start again."""
        processes = self._stage.cluster.processes
        alive = await processes.alive() if processes else {}
        nodes = self._stage.experiment.system.nodes
        return [node.name for node in nodes if alive.get(node.name) or node.restart.when != "no"]


def _protection(node: str) -> str:
    return (
        f"it would stop the test command, which runs on {node}: aim it at other nodes, or run the command on a node "
        "of its own, such as a compose test service, or a role with `idle: true` that is listed under `spare`"
    )


# The faults of a test that wait for the simulator: interceptions, single hits of the sweeps, and triggers.


@dataclass(slots=True)
class _Order:
    """An aim that is in place. `starting` ends once the start of its fault has been recorded."""

    simulator: AimsAtRequests | Triggers
    starting: asyncio.Task[None] = field(init=False)
    is_disarmed: bool = False
    hit: Hit | TriggerHit | None = None
    refusal: str = ""
    changed: asyncio.Event = field(default_factory=asyncio.Event)


class Interceptions:
    """The aims of a run's tests. The simulator hits the next matching request, and only then does the fault start."""

    def __init__(self, experiment: Experiment, cluster: Cluster, faults: OwnFaults, spawn: Spawn) -> None:
        self._experiment = experiment
        self._cluster = cluster
        self._faults = faults
        self._spawn = spawn
        self._orders: dict[str, _Order] = {}
        if changes := cluster.changes:
            changes.findings.listen(self._announce)

    @property
    def _network(self) -> AimsAtRequests:
        return cast(AimsAtRequests, self._cluster.network)  # the fault has been refused on any other cluster

    async def aim(self, fault: Drawn) -> None:
        """Aims at the next request that the fault's nemesis selects, and returns at once."""
        if all(order.simulator is not self._network for order in self._orders.values()):
            await self._network.describe_system(self._experiment.system, self._experiment.confidential.masks.texts)
        aim: Aim = (await fault.injector.nemesis.choose(self._cluster, fault.draw))["aim"]
        behaviour = Random(fault.draw["seed"]).choice(aim.behaviours)
        await self._network.aim(fault.id, replace(aim, behaviours=[behaviour], durations_s=None, repetition=None))
        self._follow(fault, self._network)

    async def arm(self, fault: Drawn) -> None:
        """Arms the trigger of a fault, and returns at once."""
        trigger: Trigger = (await fault.injector.nemesis.choose(self._cluster, fault.draw))["aim"]
        single = replace(trigger, group=fault.id, number=number_of(fault.id), repetition=None)
        triggers = triggers_of(self._cluster)
        triggers.arm(self._experiment.system, {fault.id: single})
        self._follow(fault, triggers)

    def _follow(self, fault: Drawn, simulator: AimsAtRequests | Triggers) -> None:
        self._orders[fault.id] = order = _Order(simulator)
        order.starting = self._spawn(self._start_at_hit(fault, order))

    async def has_matched(self, id: str) -> bool:
        order = self._orders.get(id)
        return order is None or (order.hit or await order.simulator.hit_of(id)) is not None

    async def disarm(self, id: str) -> str:
        """Stops waiting for a request. Returns why the fault was not applied, if it was not. Ignores other faults."""
        if (order := self._orders.get(id)) is None:
            return ""
        if not order.is_disarmed:
            await order.simulator.disarm([id])
            order.is_disarmed = True
            order.changed.set()
        await asyncio.wait([order.starting])
        return order.refusal

    async def _start_at_hit(self, fault: Drawn, order: _Order) -> None:
        """Starts the fault at its hit. If the order is disarmed first, the nemesis skips the fault."""
        while (hit := await order.simulator.hit_of(fault.id)) is None and not order.is_disarmed:
            await order.changed.wait()
            order.changed.clear()
        order.hit = hit
        if isinstance(hit, TriggerHit):
            fault = replace(fault, draw={**fault.draw, **hit.parameters})
        elif hit is not None:
            draw = {**fault.draw, "key": hit.key, "kind": hit.behaviour, "victim": hit.victim}
            fault = replace(fault, draw=draw, description=description_of_hit(hit.behaviour))
        order.refusal = await self._faults.start(fault)
        if order.refusal and isinstance(hit, TriggerHit):
            triggers_of(self._cluster).release(hit.key)

    def _announce(self) -> None:
        for order in self._orders.values():
            order.changed.set()


# One test's use of the controls. The test owns the faults that it injects, and none of them outlives it.

_ACTIVE_MAX = 100
"""The number of faults that one test may have at a time. More are the sign of a loop that forgets to heal."""


class Session:
    """The faults of the test `name`, which runs on `node`, or else beside the nodes.

    `active` lists the faults that the test has yet to heal, oldest first.
    """

    def __init__(self, controls: Controls, name: str, node: str | None = None) -> None:
        self._controls = controls
        self._name = name
        self._node = node
        self._kills: dict[str, str] = {}
        self.active: list[str] = []

    async def inject(self, family: str, options: Mapping[str, Any]) -> str:
        """Injects a fault, or aims it at a request. Returns its ID. Raises `UsageError` or `FaultNotApplied`."""
        if len(self.active) >= _ACTIVE_MAX:
            raise UsageError(f"the test already has {_ACTIVE_MAX} active faults: heal each when it has done its work")
        fault = await self._controls.draw(family, options)
        self.active.append(fault.id)
        if refusal := await self._controls.start(fault, self._node):
            self._forget(fault.id)
            raise FaultNotApplied(refusal)
        return fault.id

    async def heal(self, id: str, *, is_interrupted: bool = False) -> None:
        """Heals a fault. Unless the test is interrupted, waits for the nodes that it stopped.

        Raises `FaultNotApplied` if the fault has waited for a message in vain, and `NodeError`.
        """
        refusal = await self._controls.disarm(id)
        started = await self._controls.heal(id)
        self._forget(id)
        if is_interrupted:
            return
        if refusal:
            raise FaultNotApplied(refusal)
        await self._controls.await_ready(started)

    async def kill(self, node: str) -> str:
        """Kills a node until `start`, and returns the fault's ID. Raises `FaultNotApplied` if it is not running."""
        self._kills[node] = id = await self.inject("kill", {"targets": [node]})
        return id

    async def start(self, node: str) -> None:
        """Undoes `kill`, and waits until the node is ready. Raises `NodeError`."""
        if node not in self._kills:
            raise UsageError(f"start undoes kill, but the test has not killed {node}")
        await self.heal(self._kills.pop(node))

    async def disarm(self) -> dict[str, str]:
        """Ends every wait for a message. Returns, for each active fault, why it was not applied, if it was not."""
        return {id: await self._controls.disarm(id) for id in list(self.active)}

    async def close(self) -> list[str]:
        """Heals what the test has left active, and returns the nodes that were started. The history names the test."""
        await self.disarm()
        started = []
        for id in self._controls.faults.in_order_of_healing(self.active):
            started += await self._controls.heal(id, left_by=self._name)
            self._forget(id)
        return started

    def _forget(self, id: str) -> None:
        if id in self.active:
            self.active.remove(id)


# Starts the faults of a test. One that waits for a message may go on waiting during the test's `with` block.


@dataclass(slots=True)
class _Waiting:
    block: Block
    starting: asyncio.Task[None] = field(init=False)
    refusal: str = ""


class Exchanges:
    """The faults of tests whose nemesis waits for a message. The methods for a fault's ID ignore other faults."""

    def __init__(self, faults: OwnFaults, spawn: Spawn) -> None:
        self._faults = faults
        self._spawn = spawn
        self._waiting: dict[str, _Waiting] = {}

    async def start(self, fault: Drawn) -> str:
        """Returns when the test may enter its block. If the fault has already been skipped, returns the reason."""
        if (block_of := fault.injector.nemesis.block_of) is None:
            return await self._faults.start(fault)
        self._waiting[fault.id] = waiting = _Waiting(block_of(fault.id))
        waiting.starting = self._spawn(self._start(fault, waiting))
        await waiting.block.may_begin.wait()
        return waiting.refusal

    def is_waiting(self, id: str) -> bool:
        return id in self._waiting and not self._waiting[id].starting.done()

    async def disarm(self, id: str) -> str:
        """Stops waiting for a message. Returns why the fault was not applied, if it was not."""
        if (waiting := self._waiting.get(id)) is None:
            return ""
        waiting.block.has_ended.set()
        await asyncio.wait([waiting.starting])
        return waiting.refusal

    async def _start(self, fault: Drawn, waiting: _Waiting) -> None:
        try:
            waiting.refusal = await self._faults.start(fault)
        finally:
            waiting.block.may_begin.set()
