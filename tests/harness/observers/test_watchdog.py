"""Services that crash by themselves: found, told, and started again only where the plan says so and nothing objects."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.clusters.sim.cluster import SimCluster
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.history.faults import Evidence, Status, fault_spans
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.observers.health import Watchdog
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.stored import command_line
from splitbrain.harness.verdicts.crashes import crashes
from splitbrain.nemeses.disk import Disk
from splitbrain.nemeses.kill import Kill
from splitbrain.nemeses.pause import Pause
from splitbrain.targets.stores.raft import raft
from splitbrain.workloads.register import Register
from tests.support.simulated import Played, play
from tests.support.tiers import examples

SECOND_NS = 1_000_000_000


def crashing(node: str, at_s: float) -> Callable[[SimCluster], None]:
    """Ends a node's process from within, once, so many seconds after the cluster was made."""
    done: list[bool] = []

    def look(cluster: SimCluster) -> None:
        process = cluster._machines[node].process
        if cluster.now() >= at_s * SECOND_NS and process is not None and not done:
            done.append(True)
            process._exited("an assertion failed")

    return look


def nemesis_events(played: Played, f: str) -> list[Operation]:
    return [op for op in played.history if op.f == f]


@pytest.mark.system
def test_a_crash_is_told_and_the_service_stays_down() -> None:
    played = play(raft(), seed=3, time_s=5, settle_s=1, look=crashing("n2", 3))
    [crash] = crashes(played.history)
    assert (crash.node, crash.up_ns) == ("n2", None)
    assert str(crash) == f"n2 crashed without a fault at {crash.found_ns / 1e9:.1f} s and stayed down"
    invoked, completed = nemesis_events(played, "crash")
    assert invoked.value == {"node": "n2", "in_force": []}
    assert completed.value["nodes"]["n2"] == {"status": "applied", "measured": {"alive": False}}
    assert not nemesis_events(played, "restart")
    assert sum("-- start" in line for line in played.logs["n2"]) == 1
    assert fault_spans(played.history) == [], "a crash is no fault"


@pytest.mark.system
def test_a_watchdog_starts_it_again_and_leaves_evidence() -> None:
    played = play(raft(), seed=3, time_s=5, settle_s=1, look=crashing("n2", 3), restart=True)
    [crash] = crashes(played.history)
    assert crash.up_ns is not None and crash.up_ns - crash.found_ns < SECOND_NS
    _, restarted = nemesis_events(played, "restart")
    assert restarted.value["nodes"]["n2"]["status"] == "applied"
    assert restarted.value["nodes"]["n2"]["measured"]["incarnation"] == 2
    assert crash.to_json()["up_s"] == round(crash.up_ns / 1e9, 3)


@pytest.mark.system
@pytest.mark.parametrize(
    ("kind", "delay_s", "is_restarted"), [("full", 2, True), ("full", 7, False), ("slow", 2, False)]
)
def test_only_an_exit_that_a_healed_fault_excuses_is_followed_by_a_restart(kind, delay_s, is_restarted) -> None:
    def played(**options: Any) -> Played:
        disk = Disk(interval=1, kinds=kind, targets=["n2"])
        return play(raft(), [disk], seed=3, time_s=3, settle_s=10, workload=Register(rate=5), **options)

    healed_s = fault_spans(played().history)[-1].end_ns / SECOND_NS
    [crash] = crashes(played(look=crashing("n2", healed_s + delay_s)).history)
    assert (crash.up_ns is not None) == is_restarted


@pytest.mark.system
def test_whom_a_kill_holds_down_has_not_crashed() -> None:
    every = [Kill(interval=1), Pause(interval=1)]
    played = play(raft(), every, seed=5, time_s=10, settle_s=1, restart=True)
    assert any(span.applied for span in fault_spans(played.history))
    assert crashes(played.history) == []


@pytest.mark.system
@settings(max_examples=examples(2, 10))
@given(seed=st.integers(0, 1000), at_s=st.floats(1, 6))
def test_the_watchdog_never_starts_what_a_kill_holds(seed: int, at_s: float) -> None:
    """A node that a kill ended stays down until that kill is healed, whatever crashed just before."""
    kill = Kill(interval=0.5, targets=["one", "minority"])
    crash, up_while_held = crashing("n1", at_s), []

    def look(cluster: SimCluster) -> None:
        crash(cluster)
        for fault in kill_spans(cluster):
            up_while_held.extend(node for node in fault if cluster._machines[node].state != "killed")

    held: dict[str, list[str]] = {}
    inject, heal = kill.inject, kill.heal

    async def noting_inject(cluster: Any, fault: Any) -> Any:
        injection = await inject(cluster, fault)
        held[fault.id] = [node for node, one in injection.nodes.items() if one.status is Status.APPLIED]
        return injection

    async def noting_heal(cluster: Any, fault: Any) -> Any:
        held.pop(fault.id, None)
        return await heal(cluster, fault)

    def kill_spans(cluster: SimCluster) -> list[list[str]]:
        return list(held.values())

    kill.inject, kill.heal = noting_inject, noting_heal  # type: ignore[method-assign]
    play(raft(), [kill], seed=seed, time_s=6, settle_s=1, workload=Register(rate=10), look=look, restart=True)
    assert not up_while_held


class Frail:
    """Processes of a cluster whose n1 is down and does not come up at first."""

    def __init__(self, failures: int) -> None:
        self.failures = failures
        self.up = False
        self.starts = 0

    async def alive(self) -> dict[str, bool]:
        await asyncio.sleep(0)
        return {"n1": self.up}

    async def start(self, nodes: list[str]) -> dict[str, Evidence]:
        self.starts += 1
        if self.starts <= self.failures:
            raise NodeError("n1 crashed at start")
        self.up = True
        return {"n1": Evidence(Status.APPLIED, {"pid": 7})}


class Lab(Cluster):
    def __init__(self, failures: int = 0, *, restart: bool = True) -> None:
        self.processes = Frail(failures)
        self.nodes = ["n1"]
        self.in_force = InForce(self.nodes)
        self.now_ns = 0
        cluster: Any = self
        self.dog = Watchdog(cluster, self.in_force, lambda: self.now_ns, restart=restart)

    async def step(self) -> str | None:
        op = self.dog.next(self.now_ns)
        if op is None:
            return None
        try:
            await self.dog.perform(op)
        except NodeError:
            return f"{op.f} failed"
        return op.f


def test_a_service_that_does_not_come_up_is_tried_later_each_time() -> None:
    async def scene() -> None:
        lab = Lab(failures=2)
        await lab.dog.look()
        assert [await lab.step() for _ in range(3)] == ["crash", "restart failed", None]
        lab.now_ns = round(0.5 * SECOND_NS)
        assert [await lab.step() for _ in range(2)] == ["restart failed", None]
        lab.now_ns = round(1.4 * SECOND_NS)
        assert await lab.step() is None, "the pause has doubled"
        lab.now_ns = round(1.5 * SECOND_NS)
        assert [await lab.step() for _ in range(2)] == ["restart", None]

    asyncio.run(scene())


def test_a_picture_taken_while_a_fault_came_or_went_counts_for_nothing() -> None:
    async def scene() -> None:
        lab = Lab()
        looking = asyncio.create_task(lab.dog.look())
        await asyncio.sleep(0)
        await lab.in_force.enter("kill-1", FaultImpact.holding(["n1"]))
        lab.in_force.leave("kill-1")
        await looking
        assert await lab.step() is None

    asyncio.run(scene())


def test_a_fault_that_takes_hold_between_the_crash_and_the_restart_wins() -> None:
    async def scene() -> None:
        lab = Lab()
        await lab.dog.look()
        await lab.step()
        restart = lab.dog.next(0)
        assert restart is not None
        await lab.in_force.enter("power-1", FaultImpact.holding(["n1"]))
        done = await lab.dog.perform(restart)
        assert done["nodes"]["n1"] == {"status": "skipped", "measured": {}, "why": "a fault holds this node down now"}
        assert lab.processes.starts == 0
        lab.now_ns = 60 * SECOND_NS
        assert await lab.step() is None
        lab.in_force.leave("power-1")
        assert await lab.step() == "restart"

    asyncio.run(scene())


def test_after_the_end_there_is_nothing_to_do() -> None:
    lab = Lab()
    lab.dog.end()
    with pytest.raises(StopIteration):
        lab.dog.next(0)


def test_the_plan_says_it_and_the_command_repeats_it() -> None:
    plan = Plan.build({"target": "raft", "seed": 3, "watchdog": True})
    assert plan.watchdog and not Plan.build({"target": "raft"}).watchdog
    assert "--watchdog" in command_line(plan)
