"""Disk faults on process and Docker nodes: what the service and a shell beside it see, and that nothing is left."""

import asyncio
import os
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import docker_support
import process_support
import pytest
from disk_scene import NEEDS, Shell, Storing, ask, each_fault_is_seen_from_inside
from prerequisites import requires
from test_process_hygiene import processes_of

from splitbrain.checkers.linearizable import Linearizable
from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.clusters.docker.cluster import DockerCluster
from splitbrain.harness.clusters.docker.launch import DATA
from splitbrain.harness.clusters.linux import disks, ledger, volume
from splitbrain.harness.clusters.process import nodes
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.contracts.cluster import Impairment
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.history.faults import fault_spans
from splitbrain.nemeses.power import Power
from splitbrain.targets.toy import Toy
from splitbrain.workloads.register import Register
from tests.support.simulated import perform

SUPPORT = {"process": process_support, "docker": docker_support}
KINDS = [pytest.param(kind, marks=getattr(pytest.mark, kind)) for kind in SUPPORT]

needs_disks = requires(lambda: next(filter(None, disks.problems().values()), None))


def on_cluster(kind: str, main: Any) -> None:
    made = SUPPORT[kind].cluster(("n1", "n2"))

    async def with_cluster() -> None:
        try:
            await made.create(Storing(), NEEDS)
            await made.processes.start(made.nodes)
            await main(made)
        finally:
            await made.destroy()

    made.run(with_cluster)
    nothing_is_left(kind, made.run_name)


def nothing_is_left(kind: str, run: str) -> None:
    assert not any(run in backing for backing in volume.loop_devices().values())
    assert not (ledger.SCRATCH / run).exists()
    assert processes_of(run) == []
    assert kind != "docker" or docker_support.nothing(docker_support.traces(run))


def inside_n1(made: Any) -> tuple[int, str]:
    """Returns a process in the mount namespace of n1, and the data directory there."""
    if isinstance(made, DockerCluster):
        return made.members["n1"].init, DATA
    data = str(nodes.home_of(ledger.SCRATCH / made.run_name, "n1"))
    [service] = [pid for pid in processes_of(made.run_name) if data in Path(f"/proc/{pid}/cmdline").read_text()]
    return int(service), data


@pytest.mark.long(but=["process"])
@needs_disks
@pytest.mark.parametrize("kind", [KINDS[0], pytest.param("docker", marks=pytest.mark.docker)])
def test_each_fault_is_seen_from_inside_and_gone_when_healed(kind: str) -> None:
    async def main(made: Any) -> None:
        pid, data = inside_n1(made)
        with closing(Shell(pid)) as shell:
            await each_fault_is_seen_from_inside(made, shell, data)

    on_cluster(kind, main)


@pytest.mark.long
@needs_disks
@pytest.mark.docker
@pytest.mark.parametrize(("sync", "verdict"), [(True, Verdict.PASS), (False, Verdict.FAIL)])
def test_a_store_that_acknowledges_before_it_syncs_is_caught_by_a_power_loss(sync: bool, verdict: Verdict) -> None:
    service = NodeService("storing_store:Careful", packages=("storing_store",), options={"sync": sync})
    history = perform(
        docker_support.cluster(("n1",)),
        Toy("careful", service, ()),
        [Power(interval=3, targets="all")],
        streams=Streams(3),
        time_s=20,
        settle_s=0,
        workload=Register(keys=20, rate=100, concurrency=4),
    )
    assert any(span.applied for span in fault_spans(history))
    result = Linearizable(model="cas-register").check(history, budget=Budget())
    assert result.verdict is verdict, result.why


@pytest.mark.long
@needs_disks
@pytest.mark.parametrize("kind", KINDS)
def test_a_cluster_is_removed_while_its_disks_hang(kind: str) -> None:
    async def main(made: Any) -> None:
        await made.disks.impair("f", ["n1", "n2"], Impairment("hang"))
        writing = asyncio.create_task(ask(made, "store"))
        await asyncio.sleep(0.2)
        writing.cancel()

    on_cluster(kind, main)


DYING = """
import asyncio, importlib, os, signal, sys
from disk_scene import NEEDS, Storing, ask
from splitbrain.harness.contracts.cluster import Impairment

made = importlib.import_module(sys.argv[1]).cluster(("n1", "n2"))

async def main():
    await made.create(Storing(), NEEDS)
    await made.processes.start(made.nodes)
    print(made.run_name, flush=True)
    await made.disks.impair("f", ["n1"], Impairment("hang"))
    await made.disks.impair("g", ["n2"], Impairment("slow", delay_ms=60_000))
    asyncio.create_task(ask(made, "store"))
    asyncio.create_task(ask(made, "store", "n2"))
    await asyncio.sleep(0.3)
    os.kill(os.getpid(), signal.SIGKILL)

made.run(main)
"""


@pytest.mark.long
@needs_disks
@pytest.mark.parametrize("kind", KINDS)
def test_a_killed_controller_leaves_disks_that_are_swept_away(kind: str) -> None:
    here = Path(__file__).parent
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(here), str(here.parents[2])])}
    command = [sys.executable, "-c", DYING, SUPPORT[kind].__name__]
    died = subprocess.run(command, capture_output=True, text=True, env=environment)
    assert died.returncode == -signal.SIGKILL, died.stderr
    run = died.stdout.strip()
    assert (ledger.SCRATCH / run).exists()
    plugins.load("clusters", kind).sweep()
    nothing_is_left(kind, run)
