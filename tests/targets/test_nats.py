"""NATS JetStream as a target, on real servers: what its clients do, who leads, and what a power failure takes."""

import asyncio
import json
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UnknownName, UsageError
from splitbrain.harness.basics.plugins import load
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.targets.nats.clients import PORT
from splitbrain.targets.nats.target import nats
from splitbrain.targets.nats.wire import STREAM, Connection, JetStream
from splitbrain.targets.protocols.request_errors import Refusal
from tests.support.supervised import needs_supervisor
from tests.targets.installed import NEEDS
from tests.targets.local import LocalCluster, running, until
from tests.targets.outcomes import asked, outcomes
from tests.targets.runs import run_plan

needs_nats = NEEDS["nats"]


def stream_of(cluster: LocalCluster, node: str) -> JetStream:
    return JetStream(Connection(partial(cluster.dial, node, PORT), "test"))


@needs_nats
def test_a_killed_leader_is_replaced(tmp_path: Path) -> None:
    async def main() -> None:
        made = nats()
        async with running(made, tmp_path) as cluster:
            assert await asked(made, cluster, "n2", "set", Operation("add", 1, 70), Operation("add", 1, 5)) == [70, 5]
            [leader] = await made.primaries(cluster)
            await cluster.kill([leader])
            other = next(node for node in cluster.nodes if node != leader)

            async def replaced() -> bool:
                return await made.primaries(cluster) not in ([], [leader])

            async def served() -> bool:
                return await asked(made, cluster, other, "set", Operation("read", 1)) == [[5, 70]]

            await until(replaced, 60)
            await until(served, 150)

    asyncio.run(main())


@needs_nats
def test_real_errors_and_a_stream_that_has_gone(tmp_path: Path) -> None:
    async def main() -> None:
        made = nats()
        async with running(made, tmp_path, ["n1"]) as cluster:
            stream = stream_of(cluster, "n1")
            client = made.client("set", cluster, "n1")
            assert await outcomes(client, Operation("add", 1, 5)) == [5]
            await stream.connection.ask(f"$JS.API.STREAM.DELETE.{STREAM}", b"")
            with pytest.raises(Refusal, match="stream not found"):
                await stream.info()
            [(kind, error)] = await outcomes(client, Operation("add", 1, 6))
            assert (kind, error["code"]) == (Failed, "no responders")
            assert await outcomes(client, Operation("add", 1, 7), Operation("read", 1)) == [7, [7]], "it was made anew"
            stream.connection.drop()
            await client.close()

    asyncio.run(main())


@pytest.mark.long
@needs_supervisor
@needs_nats
def test_a_power_failure_of_all_nodes_takes_acknowledged_messages(tmp_path: Path) -> None:
    plan = {
        "target": "nats",
        "workload": {"name": "set", "keys": 2, "rate": 20},
        "script": [{"at": 2, "lasts": 1, "power": {"targets": "all", "loses": "all"}}],
        "nodes": 3,
        "time": "15s",
        "expect": ["set-full"],
    }
    outcome = run_plan(tmp_path, **plan)
    assert outcome.verdict is Verdict.FAIL, outcome
    assert {anomaly.type for anomaly in outcome.claims[0].anomalies} == {"lost"}


def test_servers_sync_as_they_are_asked_to() -> None:
    addresses = {"n1": "198.18.0.1", "n2": "198.18.0.2"}

    def store(**options: Any) -> dict[str, Any]:
        [daemon] = load("targets", "nats")(**options).service.daemons("n1", addresses, "/data")
        config = json.loads(daemon.files["nats.conf"])
        assert config["cluster"]["routes"] == ["nats-route://198.18.0.2:6222"]
        found: dict[str, Any] = config["jetstream"]
        return found

    assert "sync_interval" not in store(), "servers before 2.10 do not know it"
    assert store(sync="always")["sync_interval"] == "always"
    assert store(sync="10s")["sync_interval"] == "10000ms"


def test_a_power_failure_is_covered_where_servers_sync_first() -> None:
    for claim in nats().claims:
        own = load("workloads", claim.workload)()
        assert claim.expect.name in own.expectations
        checker_factory(claim.expect.name)(**own.checker_options(claim.expect.name), **claim.expect.options)
        assert not claim.speaks_for(claim.workload, ["power"])
    assert all(claim.speaks_for(claim.workload, ["power"]) for claim in nats(sync="always").claims)


@pytest.mark.parametrize(
    ("options", "why"),
    [({"sync": "soon"}, "nats: sync: "), ({"replicas": 6}, "nats: replicas must be an integer")],
)
def test_options_are_checked(options: dict[str, Any], why: str) -> None:
    with pytest.raises(UsageError, match=why):
        nats(**options)


def test_there_is_no_client_for_what_it_does_not_serve(tmp_path: Path) -> None:
    with pytest.raises(UnknownName, match="nats has no client for workload 'bank'"):
        nats().client("bank", LocalCluster(tmp_path), "n1")
