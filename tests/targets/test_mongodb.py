"""MongoDB as a target, on real servers: what its clients do, who is primary, and what a failover takes."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UnknownName, UsageError
from splitbrain.harness.basics.plugins import load
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.targets.mongodb import clients
from splitbrain.targets.mongodb.target import mongodb
from tests.support.supervised import needs_supervisor
from tests.targets.installed import NEEDS
from tests.targets.local import LocalCluster, running, until
from tests.targets.outcomes import asked
from tests.targets.runs import fault, run_plan

needs_mongod = NEEDS["mongodb"]


@pytest.mark.long
@needs_mongod
def test_a_killed_primary_is_replaced(tmp_path: Path) -> None:
    async def main() -> None:
        made = mongodb(write_concern="majority", read_concern="linearizable", election_timeout="1s")
        async with running(made, tmp_path) as cluster:
            assert await asked(made, cluster, "n2", "register", Operation("write", 1, 6)) == [6]
            [primary] = await made.primaries(cluster)
            await cluster.kill([primary])
            other = next(node for node in cluster.nodes if node != primary)

            async def replaced() -> bool:
                return await asked(made, cluster, other, "register", Operation("read", 1)) == [6]

            await until(replaced, 60)
            assert await made.primaries(cluster) not in ([], [primary])

    asyncio.run(main())


@pytest.mark.long
@needs_mongod
def test_a_set_of_several_batches_is_read_completely(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(clients, "FOUND_MAX", 2)

    async def main() -> None:
        made = mongodb(write_concern="majority", read_concern="linearizable")
        async with running(made, tmp_path, ["n1"]) as cluster:
            await asked(made, cluster, "n1", "set", *(Operation("add", 1, element) for element in range(5)))
            for reader in (made, mongodb(read_preference="nearest")):
                assert await asked(reader, cluster, "n1", "set", Operation("read", 1)) == [[*range(5)]]

    asyncio.run(main())


@pytest.mark.long
@needs_mongod
@needs_supervisor
def test_a_failover_takes_acknowledged_writes_by_default(tmp_path: Path) -> None:
    plan = {
        "target": {"name": "mongodb", "write_concern": 1, "election_timeout": "1s"},
        "workload": {"name": "set", "keys": 2, "rate": 30},
        **fault("partition", at=1, lasts=5),
        "nodes": 3,
        "time": "7s",
        "expect": ["set-full"],
    }
    outcome = run_plan(tmp_path, **plan)
    assert outcome.verdict is Verdict.FAIL, outcome
    assert {anomaly.type for anomaly in outcome.claims[0].anomalies} == {"lost"}


def test_each_server_has_an_address_and_a_port_of_its_own() -> None:
    addresses = {"n1": "198.18.0.1", "n2": "198.18.0.2"}
    [daemon] = mongodb().service.daemons("n2", addresses, "/data")
    network = json.loads(daemon.files["mongod.conf"])["net"]
    assert (network["bindIp"], network["port"], daemon.port) == ("198.18.0.2", 27018, 27018)


def test_what_it_claims_depends_on_what_clients_ask_for() -> None:
    def names(**options: Any) -> set[str]:
        return {claim.expect.name for claim in mongodb(**options).claims}

    strongest = {"write_concern": "majority", "read_concern": "linearizable"}
    assert names() == {"replicas-agree"}
    assert names(write_concern="majority", read_concern="majority") == {"replicas-agree", "set-full"}
    assert names(**strongest) == {"replicas-agree", "set-full", "linearizable", "snapshot-isolation"}
    for claim in mongodb(**strongest).claims:
        own = load("workloads", claim.workload)()
        assert claim.expect.name in own.expectations
        checker_factory(claim.expect.name)(**own.checker_options(claim.expect.name), **claim.expect.options)


@pytest.mark.parametrize(
    "options",
    [
        {"write_concern": 0},
        {"write_concern": "all"},
        {"read_concern": "latest"},
        {"read_preference": "secondary"},
        {"read_preference": "nearest", "read_concern": "linearizable"},
        {"election_timeout": "1ms"},
    ],
)
def test_options_that_are_none(options: dict[str, Any]) -> None:
    with pytest.raises(UsageError, match="mongodb"):
        mongodb(**options)


def test_an_unknown_workload(tmp_path: Path) -> None:
    with pytest.raises(
        UnknownName, match="mongodb has no client for workload 'lock'; supported: register, set, append"
    ):
        mongodb().client("lock", LocalCluster(tmp_path), "n1")
