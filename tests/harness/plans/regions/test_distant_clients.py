"""A client that connects to a node of another region pays the distance, and is cut off with its region."""

import asyncio
import socket
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.harness.contracts.system import Layout
from splitbrain.harness.faults.distant_clients import views
from splitbrain.harness.faults.injector import InForce
from splitbrain.harness.interpreter.journal import background
from tests.harness.plans.regions.placed import ONE_NODE_EACH, median_ms, requests, run
from tests.support.simulated import in_virtual_time
from tests.support.supervised import needs_supervisor
from tests.support.tiers import needs

NODES = ("n1", "n2", "n3")
LAYOUT = Layout({"east": ("n1", "n2"), "west": ("n3",)}, {("east", "west"): 0.04, ("west", "east"): 0.04})


class Echoing(Cluster):
    """A cluster whose nodes return every request. The test holds the nodes' ends of the sockets."""

    runs_programs = True

    def __init__(self) -> None:
        self.accepted: list[socket.socket] = []

    async def connect(self, node: str) -> Echoing:
        return self

    async def call(self, body: Mapping[str, Any]) -> Mapping[str, Any]:
        return body

    async def dial(self, node: str, port: int) -> socket.socket:
        client, server = socket.socketpair()
        self.accepted.append(server)
        return client

    def address(self, node: str) -> str:
        return node

    async def start_client(self) -> None: ...

    async def end_client(self) -> None: ...


@pytest.mark.parametrize(
    ("callee", "drops", "took_s"),
    [
        ("n2", {"n2": ["n1"]}, 0),
        ("n3", {}, 0.04),
        ("n3", {"n3": ["n1"], "n1": ["n3"]}, 0.04),  # n2 shows that the region still has a route
        ("n3", {"n3": ["n1", "n2"]}, 1.02),
        ("n3", {"n1": ["n3"], "n2": ["n3"]}, 1),
    ],
)
def test_a_request_waits_for_the_distance_and_for_a_route(callee: str, drops: Any, took_s: float) -> None:
    async def main() -> float:
        loop, in_force = asyncio.get_running_loop(), InForce(NODES)
        async with background() as spawn:
            connection = await views(Echoing(), LAYOUT, NODES, in_force, spawn)["n1"].connect(callee)
            await in_force.enter("partition-1", FaultImpact(drops=drops))
            began = loop.time()
            loop.call_later(1, in_force.leave, "partition-1")
            assert await connection.call({"n": 1}) == {"n": 1}
            return loop.time() - began

    assert in_virtual_time(main()) == pytest.approx(took_s, abs=1e-6)


def test_a_socket_carries_all_data_in_order_and_then_the_close() -> None:
    sent = bytes(range(256)) * 4000

    async def main() -> tuple[bytes, float]:
        loop, cluster = asyncio.get_running_loop(), Echoing()
        async with background() as spawn:
            view = views(cluster, LAYOUT, NODES, InForce(NODES), spawn)["n1"]
            assert view.runs_programs
            began = loop.time()
            _, writer = await asyncio.open_connection(sock=await view.dial("n3", 80))
            reader, accepted = await asyncio.open_connection(sock=cluster.accepted[0])
            writer.write(sent)
            writer.close()
            received = await reader.read()
            accepted.close()
            return received, loop.time() - began

    received, took_s = asyncio.run(main())
    assert received == sent
    assert took_s >= 0.059  # the handshake, and one way


@needs("redis-server")
@needs_supervisor
def test_the_clients_of_redis_pay_the_distance_to_the_primary(tmp_path: Path) -> None:
    workload = {"name": "register", "rate": 20, "keys": 1}
    cluster = {"name": "sim", "stall_reads": 0}
    fields = {"regions": ONE_NODE_EACH, "cluster": cluster, "workload": workload, "time": "8s", "concurrency": 9}
    found = requests(run("redis", tmp_path, expect=["availability"], **fields).history)
    assert [median_ms(found, node) for node in NODES] == pytest.approx([0, 120, 190], abs=10)
