"""Whatever ends an ssh cluster's controller, its agents or the way between them: the machines are as they were."""

import asyncio
import json
import os
import signal
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
import ssh_rig
from controller_process import ControllerProcess
from ssh_rig import Rig, Target
from waiting import until

from splitbrain.harness.basics.errors import ClusterError, HarnessError
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.clusters.ssh.cluster import SshCluster
from splitbrain.harness.history.faults import Evidence, Status

HERE = Path(__file__).parent
NODES = ("n1", "n2", "n3")

pytestmark = pytest.mark.ssh


@pytest.fixture(scope="module")
def rig() -> Iterator[Rig]:
    with ssh_rig.rig() as made:
        yield made


def traces(rig: Rig) -> dict[str, Any]:
    return {name: machine.traces() for name, machine in rig.machines.items()}


def without_files(found: Mapping[str, Any]) -> dict[str, Any]:
    """Files stay until somebody cleans up: they are a dead run's data and logs."""
    return {name: {kind: what for kind, what in each.items() if kind != "files"} for name, each in found.items()}


def wait_until_healed(rig: Rig, before: Mapping[str, Any]) -> None:
    until(lambda: without_files(traces(rig)) == without_files(before), lambda: traces(rig))


class Controller(ControllerProcess):
    """A process that creates a cluster, injects faults on every machine, and waits."""

    def __init__(self, rig: Rig, lease: str = "10m") -> None:
        options = json.dumps(rig.options("tester", lease=lease))
        super().__init__([sys.executable, str(HERE / "ssh_controller.py"), options])


def children(pid: int) -> list[int]:
    return [int(child) for file in Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()]


def is_running(pid: int) -> bool:
    """A zombie has no command line."""
    with suppress(OSError):
        return bool(Path(f"/proc/{pid}/cmdline").read_bytes())
    return False


def clean(rig: Rig) -> Mapping[str, Any]:
    return SshCluster.clean_hosts(rig.options("tester"))


def test_a_killed_controller_leaves_files_and_nothing_in_force(rig: Rig) -> None:
    before = traces(rig)
    with Controller(rig) as controller:
        broken = traces(rig)
        assert all(f"splitbrain_{controller.run}" in broken[node]["rules"] for node in ("n1", "n3"))
        assert "htb" in broken["n2"]["queues"] and broken["n1"]["groups"]
        helpers = children(controller.process.pid)
        assert len(helpers) == len(NODES) + 2, "each machine's ssh, the gateway and a client"
        [logs] = {Path(f"/proc/{pid}/cwd").resolve() for pid in helpers} - {Path("/")}
        controller.kill()
        wait_until_healed(rig, before)
        until(lambda: not any(map(is_running, helpers)) and not logs.exists())
        removed = clean(rig)
        assert [f"files /var/lib/splitbrain/{controller.run}" in each for each in removed.values()] == [True] * 3
        assert traces(rig) == before
        assert all(each == [] for each in clean(rig).values()), "nothing is left to remove"


@pytest.mark.long(but=["15"])
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_an_interrupted_controller_leaves_nothing(rig: Rig, number: signal.Signals) -> None:
    before = traces(rig)
    with Controller(rig) as controller:
        assert controller.end(number)[0] != 0
        assert traces(rig) == before


@pytest.mark.long
def test_machines_that_hear_nothing_heal_themselves_after_the_lease(rig: Rig) -> None:
    """Their plugs are pulled: neither side is told."""
    before = traces(rig)
    with Controller(rig, lease="30s") as controller:
        try:
            for node in NODES:
                rig.link(node, "down")
            wait_until_healed(rig, before)
        finally:
            for node in NODES:
                rig.link(node, "up")
            controller.kill()
        clean(rig)
        assert traces(rig) == before


def agents(rig: Rig, node: str) -> list[int]:
    """The agent itself, as it says who it is."""
    root = Path(f"/proc/{rig.machines[node].init}/root/var/lib/splitbrain")
    return [int(file.read_text(encoding="ascii").split(":")[2]) for file in root.glob("*/agent")]


@pytest.mark.long
@pytest.mark.parametrize("next_one", ["clean", "start"])
def test_what_a_killed_agent_left_is_lifted_by_whoever_comes_next(rig: Rig, next_one: str) -> None:
    before = traces(rig)
    with Controller(rig) as controller:
        controller.process.send_signal(signal.SIGSTOP)  # or it would make the connection anew
        for node in NODES:
            [agent] = agents(rig, node)
            rig.machines[node].run("kill", "-9", str(agent))
        controller.kill()
        # Programs die with their agent.
        until(lambda: all("beating" not in " ".join(each["programs"]) for each in traces(rig).values()))
        left = traces(rig)
        assert f"splitbrain_{controller.run}" in left["n1"]["rules"], "there was nothing to lift"
        assert "htb" in left["n2"]["queues"]
        if next_one == "clean":
            assert any("no table" in line for line in clean(rig)[rig.hosts("tester")[0]])
        else:
            made = SshCluster(NODES, streams=Streams(7), run_id="next", **rig.options())
            made.run(lambda: _made_and_removed(made))
        assert traces(rig) == before


async def _made_and_removed(made: SshCluster) -> None:
    try:
        await made.create(Target())
        await made.processes.start(made.nodes)
    finally:
        await made.destroy()


@pytest.mark.long
def test_a_lost_connection_ends_its_faults_is_told_and_is_made_anew_once(rig: Rig) -> None:
    before = traces(rig)
    made = SshCluster(NODES, streams=Streams(7), run_id="test", **rig.options())

    async def main() -> None:
        try:
            await made.create(Target())
            await made.processes.start(made.nodes)
            await made.network.cut("p", {"n1": ["n2"], "n2": ["n1"]})
            await made.processes.kill(["n3"])
            for node in ("n1", "n3"):
                cut_off(rig, node)
            told = await _eventually_told(made)
            assert "lost" in told.why and told.status is Status.INDETERMINATE
            await _back(made, "n1")
            await _back(made, "n3")
            assert await made.processes.alive() == {"n1": True, "n2": True, "n3": False}, "n3 was killed on purpose"
            assert rig.machines["n1"].run("nft", "list", "ruleset") == ""
            lifted = await made.network.mend("p")
            assert lifted["n2"].status is Status.APPLIED
            assert lifted["n1"].status is Status.INDETERMINATE and "ended the fault" in lifted["n1"].why
            assert await made.network.mend("p") == {}
            assert (await made.processes.start(["n3"]))["n3"].status is Status.APPLIED

            cut_off(rig, "n1")
            with pytest.raises(HarnessError):
                for _ in range(2000):
                    await asyncio.sleep(0.05)
                    await made.machines["n1"].agent.call("nodes.logs")
            await asyncio.sleep(1)
            with pytest.raises(ClusterError, match="lost the connection to the nodes' agent"):
                await made.machines["n1"].agent.call("nodes.logs")
        finally:
            await made.destroy()

    made.run(main)
    assert traces(rig) == before


def cut_off(rig: Rig, node: str) -> None:
    """Ends the sshd process that holds the connection, and no other."""
    holders = children(rig.machines[node].init)
    assert holders
    for pid in holders:
        os.kill(pid, signal.SIGKILL)


async def _eventually_told(made: SshCluster) -> Evidence:
    for _ in range(2000):
        [evidence] = (await made.processes.pause(["n1"])).values()
        if evidence.status is Status.INDETERMINATE:
            return evidence
        await made.processes.resume(["n1"])
        await asyncio.sleep(0.01)
    raise AssertionError("nobody noticed")


async def _back(made: SshCluster, node: str) -> None:
    for _ in range(2400):
        try:
            await made.machines[node].agent.call("nodes.logs")
            if node not in made.processes.wanted or (await made.processes.alive())[node]:
                return
        except HarnessError:
            pass
        await asyncio.sleep(0.05)
    raise AssertionError(f"{node} does not come back")
