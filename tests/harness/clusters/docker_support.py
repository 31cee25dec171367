"""What the docker tests share: a small cluster, a look at the machine, and a controller in a process of its own."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from controller_process import ControllerProcess
from waiting import eventually

import splitbrain
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.clusters.docker import engine, image
from splitbrain.harness.clusters.docker.cluster import DockerCluster
from splitbrain.harness.clusters.linux import ledger, nftables
from splitbrain.harness.contracts.system import NodeService

NODES = ("n1", "n2", "n3")


class Target(splitbrain.Target):
    """As much of a target as a cluster looks at."""

    name = "beating"

    def __init__(self, **options: Any) -> None:
        self.service = NodeService("beating_node:Beating", packages=("beating_node",), options=options)


def cluster(nodes: Sequence[str] = NODES, **options: Any) -> DockerCluster:
    return DockerCluster(nodes, streams=Streams(7), run_id="test", **options)


async def create_and_start(made: DockerCluster, target: Any) -> None:
    await made.create(target)
    await made.processes.start(made.nodes)


def on_cluster[T](main: Callable[[DockerCluster], Awaitable[T]], target: Target | None = None) -> T:
    """Runs a test on a cluster whose nodes have all heard one another, and takes it down."""
    made = cluster()

    async def with_cluster() -> T:
        try:
            await create_and_start(made, target or Target())
            for node in NODES:
                await heard_all(made, node)
            return await main(made)
        finally:
            await made.destroy()

    return made.run(with_cluster)


async def heard_all(cluster: Any, node: str) -> None:
    """Waits until a node gets the heartbeats of all others."""
    await hears(cluster, node, *(other for other in NODES if other != node))


async def hears(cluster: Any, node: str, *others: str, silent: str | None = None) -> None:
    """Waits until a node has a heartbeat of each of the others that is less than 300 ms old, and at the same time
    none of the node `silent` for a second."""

    async def heard() -> bool:
        ages = (await ask(cluster, node))["ages_ms"]
        return all(ages.get(other, inf) < 300 for other in others) and ages.get(silent, inf) > 1000

    await eventually(heard)


async def is_ahead(cluster: Any, node: str, seconds: float, view: Any = None) -> bool:
    """Whether a node's wall clock is so far ahead of this one, however long the answer takes. `view` asks for it."""
    before = time.time()
    shown = (await (view or ask)(cluster, node))["wall_ns"] / 1e9 - seconds
    return before - 0.1 < shown < time.time() + 0.1


async def ask(cluster: DockerCluster, node: str) -> dict[str, Any]:
    """A node's own view (see `Beating.on_heard`)."""
    connection = await cluster.connect(node)
    try:
        return await connection.call({"type": "heard"})
    finally:
        await connection.close()


def traces(run: str) -> dict[str, list[str]]:
    """Everything of one run that is on the machine, by kind."""
    mine = {"label": f"{engine.RUN_LABEL}={run}"}
    with engine.connected() as client:
        containers = client.containers(all=True, filters=mine)
        networks = client.networks(filters=mine)
        volumes = client.volumes(filters={"dangling": False}).get("Volumes") or []
    marks = [container["Id"] for container in containers] + [run]
    return {
        "containers": [container["Id"] for container in containers],
        "networks": [network["Id"] for network in networks],
        "tables": [name for _, name in nftables.tables(nftables.listing("tables")) if run in name],
        "interfaces": [entry.name for entry in Path("/sys/class/net").iterdir() if run in entry.name],
        "records": [entry.name for entry in ledger.ROOT.iterdir() if run in entry.name] if ledger.ROOT.exists() else [],
        "processes": _processes_with(marks),
        "volumes": [volume["Name"] for volume in volumes if run in str(volume)],
        "loops": [file for file in _backing_files() if run in file],
        "mounts": [place for place in mounts() if any(mark in place for mark in marks)],
        "scratch": [entry.name for entry in ledger.SCRATCH.glob(f"*{run}*")],
    }


def _backing_files() -> list[str]:
    """The files behind the machine's loop devices."""
    found = []
    for file in Path("/sys/block").glob("loop*/loop/backing_file"):
        with suppress(OSError):
            found.append(file.read_text(encoding="utf-8"))
    return found


def mounts() -> set[str]:
    """Where anything is mounted."""
    return {line.split()[1] for line in Path("/proc/self/mounts").read_text(encoding="utf-8").splitlines()}


def mounts_of(containers: Sequence[str]) -> set[str]:
    """Where the file systems and network namespaces of these containers are mounted."""
    found = set()
    with engine.connected() as client:
        for container in containers:
            answer = client.inspect_container(container)
            found |= {answer["GraphDriver"]["Data"]["MergedDir"], answer["NetworkSettings"]["SandboxKey"]}
    return {str(Path(path).resolve()) for path in found}


def nothing(found: Mapping[str, Sequence[str]]) -> bool:
    return not any(found.values())


class Controller(ControllerProcess):
    """A process that creates a cluster, injects faults, and waits."""

    def __init__(self, *, until: str = "up", lease_s: float = 600.0) -> None:
        super().__init__([sys.executable, str(Path(__file__).with_name("docker_controller.py")), str(lease_s)], until)


def _processes_with(marks: Sequence[str]) -> list[str]:
    """Processes whose command line names one of the marks: a container's id is in that of its shim."""
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                text = (entry / "cmdline").read_bytes().decode("utf-8", "replace")
            except OSError:
                continue
            if any(mark in text for mark in marks):
                found.append(f"{entry.name} {text}")
    return found


@cache
def provide_images() -> None:
    """Builds the base image and the nodes' image on a new machine, which takes minutes."""
    with engine.connected() as client:
        if any(engine.image_id(client, name) for name in (image.USUAL_BASE, image.BUILT_BASE)):
            return
    on_cluster(lambda _: asyncio.sleep(0))


_LIKE_PYTHON_IMAGE = """
RUN apt-get -qq purge -y 'python3*' 'libpython3*'
COPY . /usr/local
RUN ldconfig
"""


def python_image() -> str:
    """Returns the official Python image, or a copy of its layout: this Python in /usr/local, and none of Debian's."""
    return official_or_copy(image.USUAL_BASE, _LIKE_PYTHON_IMAGE, Path(sys.base_prefix))


def official_or_copy(official: str, steps: str, files: Path) -> str:
    """Returns an official image, or a substitute on a machine that reaches no registry. Either is kept."""
    with engine.connected() as client, TemporaryDirectory() as scratch, ledger.locked("images"):
        base = image.ensure_base(client, None, Path(scratch), threading.Event())
        if base == image.USUAL_BASE:
            return official
        dockerfile = f"FROM {base}{steps}"
        name = f"splitbrain-test-copy:{image.context_digest(official.encode(), dockerfile.encode())}"
        if not engine.image_id(client, name):
            command = ["docker", "build", "--quiet", "--force-rm", "--tag", name, "--file", "-", files.resolve()]
            subprocess.run(command, input=dockerfile, text=True, check=True)
    return name
