"""What containers can be done to whoever runs the controller: root by its own hands, others by sidecars. Asserted by
what the nodes themselves say, so the tests are the same for both."""

import asyncio
import random
import time
from functools import partial
from pathlib import Path

import pytest
from docker_support import NODES, Controller, cluster, create_and_start, hears, is_ahead, on_cluster
from shaping_scene import packets_are_shaped_and_refused
from test_docker_programs import Programs, look
from waiting import until

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.basics.procfs import Identity
from splitbrain.harness.clusters.docker import engine
from splitbrain.harness.clusters.docker.cluster import DockerCluster
from splitbrain.harness.clusters.linux import ledger
from splitbrain.harness.contracts.cluster import Corruption, Impairment
from splitbrain.harness.history.faults import Status

pytestmark = [pytest.mark.long, pytest.mark.docker]


def kinds(run: str) -> list[str]:
    """The containers of a run, by their kind."""
    with engine.connected() as client:
        found = client.containers(all=True, filters={"label": f"{engine.RUN_LABEL}={run}"})
    return sorted(container["Labels"][engine.LABEL] for container in found)


def recorded(run: str) -> bool:
    return any(record.run == run for record in ledger.records())


def test_programs_are_started_killed_and_paused_and_their_clocks_are_off(tmp_path: Path) -> None:
    made = cluster()

    async def main() -> None:
        await made.create(Programs())
        await made.processes.start(made.nodes)
        seen = await look(made, "n1")
        assert seen["host"] == "n1" and seen["files"] == ["first", "second"]
        assert seen["environment"]["WHICH"] == "first" and seen["environment"]["HOME"] == seen["directory"]
        assert "SYS_PTRACE" not in seen["rights"] and "NET_ADMIN" not in seen["rights"]
        killed = (await made.processes.kill(["n1"]))["n1"]
        assert killed.status is Status.APPLIED and len(killed.measured["killed_pids"]) == 2
        with pytest.raises(ConnectionRefusedError):
            await made.dial("n1", 8001)
        assert await made.processes.alive() == {"n1": False, "n2": True, "n3": True}
        await made.clocks.skew("n1", 60_000)
        started = (await made.processes.start(["n1"]))["n1"]
        assert started.status is Status.APPLIED, started
        assert await is_ahead(made, "n1", 60, partial(look, program="second")) and await is_ahead(made, "n2", 0, look)
        paused = (await made.processes.pause(["n2"]))["n2"]
        assert paused.status is Status.APPLIED and paused.measured["state"] == "TT"
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.5):
                await look(made, "n2")
        assert (await made.processes.resume(["n2"]))["n2"].status is Status.APPLIED
        assert (await look(made, "n2"))["host"] == "n2"
        await made.files.put("n3", "first/told", "news")
        assert await made.files.get("n3", "first/told") == "news"
        await made.collect_logs(tmp_path)

    made.run(main)
    assert (tmp_path / "n1" / "first.log").read_text(encoding="utf-8") == "listening on 8001\n" * 2
    assert kinds(made.run_name) == []


def test_a_program_that_is_not_there_is_told_with_its_log_to_anybody() -> None:
    made = cluster(["n1"])
    with pytest.raises(
        NodeError, match=r"n1 crashed at start; the last lines of its log:\n.*/nowhere/program: not found"
    ):
        made.run(lambda: create_and_start(made, Programs("/nowhere/program")))
    assert kinds(made.run_name) == []


def test_one_direction_is_cut_and_mended() -> None:
    async def main(made: DockerCluster) -> None:
        evidence = await made.network.cut("f", {"n1": ["n2"]})
        assert {node: found.status for node, found in evidence.items()} == {"n1": Status.APPLIED}
        await hears(made, "n1", "n3", silent="n2")  # the controller reaches it all the time
        lifted = (await made.network.mend("f"))["n1"]
        assert lifted.measured["dropped_packets"] >= 1 and lifted.measured["drops_from"] == []
        await hears(made, "n1", "n2")

    on_cluster(main)


def test_packets_are_shaped_and_refused_for_anybody() -> None:
    on_cluster(packets_are_shaped_and_refused)


def test_disks_are_slow_fail_and_rot_where_that_takes_no_mounts() -> None:
    async def main(made: DockerCluster) -> None:
        slow = await made.disks.impair("slow", ["n1"], Impairment("slow", delay_ms=50))
        assert slow["n1"].status is Status.APPLIED, slow
        assert (await made.disks.repair("slow"))["n1"].status is Status.APPLIED
        rotten = await made.disks.corrupt(["n2"], Corruption("flip", probability=1.0, seed=7))
        assert rotten["n2"].status is Status.APPLIED, rotten

    made = cluster()

    async def with_programs() -> None:
        await made.create(Programs())
        await made.processes.start(made.nodes)
        await main(made)

    made.run(with_programs)


def test_when_the_controller_is_killed_its_faults_end_before_its_containers() -> None:
    with Controller() as controller:
        assert kinds(controller.run).count("sidecar") in (0, len(NODES))
        controller.kill()
    until(lambda: "sidecar" not in kinds(controller.run))
    assert kinds(controller.run) == ["node"] * len(NODES)
    DockerCluster.sweep()


def test_the_containers_of_a_killed_controller_are_removed_after_the_lease() -> None:
    with Controller(lease_s=30) as controller:  # also the lease of the sidecars, which must not expire before the kill
        controller.kill()
    until(lambda: not recorded(controller.run))
    assert kinds(controller.run) == []


@pytest.mark.parametrize("seed", range(3))
def test_whenever_the_controller_is_killed_a_sweep_leaves_nothing(seed: int) -> None:
    with Controller(until="starting") as controller:
        time.sleep(random.Random(seed).uniform(0, 4))
        controller.kill()
        wardens = [Identity.parse(one.agent) for one in ledger.records() if one.run == controller.run and one.agent]
        DockerCluster.sweep()
        assert kinds(controller.run) == [] and not recorded(controller.run)
        assert not any(warden.alive() for warden in wardens)
        with engine.connected() as client:
            assert not client.networks(filters={"label": f"{engine.RUN_LABEL}={controller.run}"})
        assert not [entry.name for entry in Path("/sys/class/net").iterdir() if controller.run in entry.name]
