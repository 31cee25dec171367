"""The start order, health checks, setup steps and restart policies of a system, on a scripted cluster."""

import asyncio
import io
from collections.abc import Mapping, Sequence
from typing import Any

import pytest

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.contracts.cluster import Cluster, starts_by_heals_ns
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.contracts.system import (
    Command,
    Container,
    Exit,
    Finished,
    HealthCheck,
    Place,
    Restart,
    SetupStep,
    System,
    SystemNode,
)
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.running.starting import Restarts, Startup
from tests.support.simulated import in_virtual_time


class Scripted(Cluster):
    """A cluster and its target. `lives` holds the duration and exit status of each start of a node; a node without
    further entries keeps running. `statuses` holds the results of each command, which succeeds after those."""

    runs_programs = True
    reports_exits = True

    name = "scripted"

    def __init__(self, system: System, lives: Any = (), statuses: Any = ()) -> None:
        self.system, self.lives, self.statuses = system, dict(lives), dict(statuses)
        self.processes = self
        self.events: list[str] = []
        self.running: set[str] = set()
        self.ended: list[Exit] = []
        self.listens_after_s = 0.0
        self.in_force = InForce(system.names)
        self.restarts = Restarts(self, system, self.in_force)

    async def start(self, nodes: Sequence[str]) -> None:
        for node in nodes:
            self.events.append(f"start {node}")
            self.running.add(node)
            if self.lives.get(node):
                seconds, status = self.lives[node].pop(0)
                asyncio.get_running_loop().call_later(seconds, self.end, node, status)
                if not seconds:
                    raise NodeError(f"{node} crashed at start")

    def end(self, node: str, status: int) -> None:
        self.events.append(f"exit {node}")
        self.running.discard(node)
        self.ended.append(Exit(node, "server", status, "out of luck"))

    async def kill(self, nodes: Sequence[str]) -> None:
        self.events += [f"kill {node}" for node in nodes]

    async def alive(self) -> Mapping[str, bool]:
        return {node: node in self.running for node in self.system.names}

    async def exits(self, since: int = 0) -> Sequence[Exit]:
        return self.ended[since:]

    async def dial(self, node: str, port: int) -> io.BytesIO:
        if asyncio.get_running_loop().time() < self.listens_after_s:
            raise ConnectionRefusedError
        return io.BytesIO()

    def place(self, node: str) -> Place:
        return Place(node, {}, "/data")

    async def execute(self, node: str, command: Command) -> Finished:
        name = command.argv[0]
        self.events.append(name)
        return Finished(self.statuses[name].pop(0) if self.statuses.get(name) else 0, "not yet")

    async def ready(self, cluster: object) -> None:
        self.events.append("ready")

    async def live(self, seconds: float = 0) -> list[str]:
        try:
            await Startup(self, self.system, self.in_force, self.restarts).run(self)
            self.restarts.watch()
            await asyncio.sleep(seconds)
        finally:
            await self.restarts.stop()
        return self.events


CHECK = HealthCheck(Command(("check",)))


def test_nodes_start_in_order_and_the_setup_follows() -> None:
    nodes = (
        SystemNode("web", after={"db": "healthy"}),
        SystemNode("db", after={"init": "completed"}, health=CHECK),
        SystemNode("side", after={"db": "started"}),
        SystemNode("init", one_shot=True),
    )
    setup = (SetupStep("db", Command(("create",))), SetupStep("db", lambda place: Command((place.data,))))
    cluster = Scripted(System(nodes, setup), {"init": [(3, 0)]}, {"check": [1], "create": [1]})
    assert in_virtual_time(cluster.live()) == [
        *("start init", "exit init", "start db", "start side", "check", "check", "start web"),
        *("create", "create", "/data", "ready"),
    ]


@pytest.mark.parametrize(
    ("node", "step", "lives", "message"),
    [
        ({"one_shot": True}, None, [(1, 3)], "server ended with status 3; the last lines of its log:\nout of luck"),
        ({"one_shot": True}, None, [(1, 143)], r"server ended with status 143 \(SIGTERM\)"),
        ({"one_shot": True}, None, [], r"a did not complete within 20 s \(ready_timeout\)"),
        ({"health": CHECK}, None, [(1, 0)], "a stopped before the system was ready"),
        ({"health": CHECK}, None, [], "a did not become healthy within 20 s .*: check ended with status 1.*\nnot yet"),
        ({"health": HealthCheck(Command(("check",)), retries=3)}, None, [], "a is unhealthy after 3 checks"),
        ({}, {}, [], "the setup did not succeed on a within 20 s"),
        ({}, {"retry": False}, [], "the setup failed on a: check ended with status 1"),
        ({}, None, [(0, 1)], "a crashed at start"),
        ({"restart": Restart("on-failure", limit=2)}, None, [(0, 1)] * 3, "a stopped before the system was ready"),
    ],
)
def test_a_system_that_does_not_become_ready_is_an_error(node: Any, step: Any, lives: Any, message: str) -> None:
    setup = () if step is None else (SetupStep("a", Command(("check",)), **step),)
    cluster = Scripted(System((SystemNode("a", **node),), setup, 20), {"a": list(lives)}, {"check": [1] * 100})
    with pytest.raises(NodeError, match=message):
        in_virtual_time(cluster.live())


def test_failed_checks_within_the_start_period_do_not_count() -> None:
    check = HealthCheck(Command(("check",)), interval_s=1, retries=2, start_period_s=4.5)
    cluster = Scripted(System((SystemNode("a", health=check),)), statuses={"check": [1] * 5})
    assert in_virtual_time(cluster.live()).count("check") == 6


@pytest.mark.parametrize(("failures", "ready_s"), [(0, 5), (2, 12), (3, 312)])
def test_the_start_interval_applies_only_within_the_start_period(failures: int, ready_s: float) -> None:
    check = HealthCheck(Command(("check",)), interval_s=300, retries=3, start_period_s=12, start_interval_s=5)
    cluster = Scripted(
        System((SystemNode("a", health=check),), ready_timeout_s=999), statuses={"check": [1] * failures}
    )

    async def main() -> float:
        began_s = asyncio.get_running_loop().time()
        await cluster.live()
        return asyncio.get_running_loop().time() - began_s

    assert in_virtual_time(main()) == pytest.approx(ready_s, abs=0.2)


@pytest.mark.parametrize(
    ("restart", "statuses", "starts"),
    [
        (Restart("no"), [1], 1),
        (Restart("on-failure"), [1, 137, 0], 3),
        (Restart("on-failure", limit=1), [1, 1], 2),
        (Restart("always"), [0, 1], 3),
    ],
)
def test_a_node_is_restarted_as_its_policy_says(restart: Restart, statuses: list[int], starts: int) -> None:
    cluster = Scripted(System((SystemNode("a", restart=restart),)), {"a": [(1, status) for status in statuses]})
    assert in_virtual_time(cluster.live(30)).count("start a") == starts


def test_a_node_that_crashes_at_first_is_awaited() -> None:
    nodes = (SystemNode("a", restart=Restart("on-failure")), SystemNode("b", after={"a": "started"}))
    events = in_virtual_time(Scripted(System(nodes), {"a": [(0, 1)] * 2}).live())
    assert [one for one in events if one.startswith("start")] == ["start a"] * 3 + ["start b"]


def test_a_restart_waits_while_a_fault_keeps_the_node_down() -> None:
    cluster = Scripted(System((SystemNode("a", restart=Restart("always")),)), {"a": [(1, 1)]})

    async def main() -> None:
        living = asyncio.create_task(cluster.live(20))
        await asyncio.sleep(0.5)
        await cluster.in_force.enter("kill-1", FaultImpact.holding(["a"]))
        await asyncio.sleep(10)
        assert not cluster.running
        cluster.in_force.leave("kill-1")
        await living

    in_virtual_time(main())
    assert cluster.running == {"a"}


def test_a_node_that_a_heal_has_started_again_is_not_killed_for_its_earlier_exit() -> None:
    cluster = Scripted(System((SystemNode("a", restart=Restart("always")),)), {"a": [(1, 1)]})
    starts_by_heals_ns(cluster)["a"] = 1
    assert in_virtual_time(cluster.live(5))[-1] == "exit a"


def test_a_container_stops_with_its_program() -> None:
    cluster = Scripted(System((SystemNode("a", container=Container("image")),)), {"a": [(1, 1)]})
    assert in_virtual_time(cluster.live(5))[-2:] == ["exit a", "kill a"]


def restarting(name: str, **fields: Any) -> SystemNode:
    return SystemNode(name, container=Container("image"), restart=Restart("always"), **fields)


@pytest.mark.parametrize("health", [None, CHECK])
def test_a_container_that_crashes_in_varying_ways_is_an_error_with_its_log(health: HealthCheck | None) -> None:
    system = System((restarting("db", health=health),), ready_timeout_s=20)
    cluster = Scripted(system, {"db": [(0.3, 2), (0.3, 1)] * 50}, {"check": [1] * 100})
    with pytest.raises(NodeError, match=r"(?s)db did not .* within 20 s.*last ended with status [12].*out of luck"):
        in_virtual_time(cluster.live())


@pytest.mark.parametrize("health", [None, CHECK])
@pytest.mark.parametrize(
    "other",
    [
        SystemNode("other", idle=True),
        SystemNode("other", ports=(80,)),
        SystemNode("other", health=HealthCheck(Command(("ping",)))),
        SystemNode("other", after={"web": "completed"}),
        restarting("other"),
    ],
    ids=["idle", "listening", "healthy", "waiting", "crashing too"],
)
def test_a_crash_loop_is_reported_early_if_nothing_else_is_starting(health: Any, other: SystemNode) -> None:
    lives = {"web": [(0.05, 1)] * 100, "other": [(0.05, 1)] * 100 if other.container else []}
    cluster = Scripted(System((restarting("web", health=health), other)), lives, {"check": [1] * 1000})
    with pytest.raises(
        NodeError, match=r"(?s)keeps exiting at its start: .* \d times in a row with status 1.*out of luck"
    ):
        in_virtual_time(cluster.live())


@pytest.mark.parametrize("how", ["health check", "port", "unknown", "setup", "recovered"])
def test_a_crash_loop_may_last_while_another_node_is_starting(how: str) -> None:
    """`web` exits for 25 s, and its database needs 20 s."""
    db = {
        "health check": SystemNode("db", health=CHECK),
        "port": SystemNode("db", ports=(5432,)),
        "unknown": SystemNode("db"),
        "setup": SystemNode("db", idle=True),
        "recovered": restarting("db", health=CHECK),
    }[how]
    setup = (SetupStep("db", Command(("create",))),) if how == "setup" else ()
    lives = {"web": [(0.05, 1)] * 8, "db": [(0.05, 1)] * 4 if how == "recovered" else []}
    cluster = Scripted(System((restarting("web"), db), setup), lives, {"check": [1] * 40, "create": [1] * 8})
    cluster.listens_after_s = 20
    assert in_virtual_time(cluster.live())[-1] == "ready"


@pytest.mark.system
@pytest.mark.parametrize(("container", "starts"), [(Container("image"), 13), (None, 34)])
def test_the_delay_before_a_restart_grows_to_a_minute_for_a_container(container: Container | None, starts: int) -> None:
    node = SystemNode("a", container=container, restart=Restart("always"))
    cluster = Scripted(System((node,)), {"a": [(2, 1)] + [(0.01, 1)] * 100})
    assert in_virtual_time(cluster.live(280)).count("start a") == starts


@pytest.mark.parametrize(("lives", "starts"), [([(0.3, 1)] * 4, 5), ([(0.3, 0)] * 9, 1), ([(1.5, 1)] * 9, 1)])
def test_a_restarting_container_is_ready_once_it_has_worked(lives: list[tuple[float, int]], starts: int) -> None:
    node = SystemNode("db", container=Container("image"), restart=Restart("always"))
    events = in_virtual_time(Scripted(System((node,)), {"db": lives}).live())
    assert starts <= events[: events.index("ready")].count("start db") <= starts + 1
