"""PostgreSQL with standbys, on real servers: who leads, what clients see of a commit that waits, of a failover and of
standbys, and runs in the simulator."""

import asyncio
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.running.outcome import Outcome
from splitbrain.targets.postgresql.target import postgresql
from tests.support.supervised import needs_supervisor
from tests.targets.installed import NEEDS
from tests.targets.local import running, until
from tests.targets.outcomes import asked, outcomes
from tests.targets.runs import run_plan

needs_postgresql = NEEDS["postgresql"]

WRITE, READ = Operation("write", 1, 5), Operation("read", 1)


@pytest.mark.long
@needs_postgresql
def test_writes_wait_for_the_one_primary(tmp_path: Path) -> None:
    async def main() -> None:
        made = postgresql()
        async with running(made, tmp_path) as cluster:
            client = made.client("register", cluster, "n2")
            assert await outcomes(client, WRITE) == [5]
            await cluster.kill(["n1"])
            assert list(await made.primaries(cluster)) == ["n1"]
            [(kind, _)] = await outcomes(client, WRITE)
            assert kind is Failed
            await cluster.start(["n1"])
            await made.ready(cluster)
            assert await outcomes(client, READ) == [5]
            await client.close()

    asyncio.run(main())


@pytest.mark.long
@needs_postgresql
def test_a_failed_primary_becomes_a_standby_of_the_one_that_has_most(tmp_path: Path) -> None:
    async def main() -> None:
        made = postgresql(failover=True)
        async with running(made, tmp_path) as cluster:
            await cluster.kill(["n2"])

            async def only_n3_follows() -> bool:
                with closing(await made.protocol.session(made.servers(cluster), "n1")) as session:
                    return len((await session.run("SELECT 1 FROM pg_stat_replication")).rows) == 1

            await until(only_n3_follows, 60)
            assert await asked(made, cluster, "n1", "register", WRITE) == [5], "one standby has it"
            await cluster.kill(["n1"])
            await cluster.start(["n2"])
            assert await made.primaries(cluster) == []
            await cluster.start(["n1"])
            assert await made.primaries(cluster) == ["n3"]
            assert await asked(made, cluster, "n1", "register", READ, Operation("write", 1, 6)) == [5, 6]
            await made.ready(cluster)

    asyncio.run(main())


@pytest.mark.long
@needs_postgresql
def test_a_commit_that_is_cancelled_while_it_waits_is_left_open_and_seen(tmp_path: Path) -> None:
    async def main() -> None:
        made = postgresql(patience="500ms")
        async with running(made, tmp_path, ["n1", "n2"]) as cluster:
            client = made.client("register", cluster, "n1")
            assert await outcomes(client, WRITE) == [5]
            await cluster.kill(["n2"])
            [(kind, error), value] = await outcomes(client, Operation("write", 1, 6), READ)
            assert (kind, error["code"], value) == (Indeterminate, "01000", 6)
            assert "canceling wait for synchronous replication" in error["text"]
            await client.close()

    asyncio.run(main())


@pytest.mark.long
@needs_postgresql
def test_standbys_are_read_as_far_as_they_are(tmp_path: Path) -> None:
    async def main() -> None:
        made = postgresql(reads="local")
        async with running(made, tmp_path, ["n1", "n2"]) as cluster:
            standby = await made.protocol.session(made.servers(cluster), "n2")
            await standby.run("SELECT pg_wal_replay_pause()")
            assert await asked(made, cluster, "n2", "register", WRITE, READ) == [5, None]
            assert await asked(made, cluster, "n1", "register", READ) == [5]
            await standby.run("SELECT pg_wal_replay_resume()")
            standby.close()

            async def followed() -> bool:
                return await asked(made, cluster, "n2", "register", READ) == [5]

            await until(followed)

    asyncio.run(main())


def run(tmp_path: Path, **fields: Any) -> Outcome:
    return run_plan(tmp_path, **{"target": "postgresql", "nodes": 3, "time": 10, "workload": "append", **fields})


@pytest.mark.long
@needs_postgresql
@needs_supervisor
def test_it_stays_serializable_when_nodes_are_cut_off_and_killed(tmp_path: Path) -> None:
    outcome = run(
        tmp_path,
        nemeses=[{"name": name, "targets": "primaries"} for name in ("partition", "kill", "power")],
        fault_times={
            "partition-1": {"at": 1, "lasts": 3},
            "kill-1": {"at": 5, "lasts": 1},
            "power-1": {"at": 8, "lasts": 1},
        },
        time=12,
    )
    assert outcome.verdict is Verdict.PASS, outcome


@pytest.mark.long
@pytest.mark.parametrize(("synchronous", "verdict"), [("none", Verdict.FAIL), ("any", Verdict.PASS)])
@needs_postgresql
@needs_supervisor
def test_a_failover_loses_what_no_standby_had(tmp_path: Path, synchronous: str, verdict: Verdict) -> None:
    outcome = run(
        tmp_path,
        target={"name": "postgresql", "failover": True, "synchronous": synchronous},
        workload={"name": "set", "keys": 2, "rate": 20},
        nemeses=[{"name": "partition", "targets": "primaries"}, {"name": "kill", "targets": "primaries"}],
        fault_times={"partition-1": {"at": 1, "lasts": 8}, "kill-1": {"at": 3, "lasts": 7}},
        time=12,
        concurrency=20,
        expect=["set-final"],
    )
    assert outcome.verdict is verdict, outcome


@pytest.mark.long
@needs_postgresql
@needs_supervisor
def test_standbys_are_seen_to_be_late(tmp_path: Path) -> None:
    outcome = run(
        tmp_path,
        target={"name": "postgresql", "reads": "local", "synchronous": "none"},
        workload={"name": "register", "keys": 2, "rate": 200},
        time=3,
        expect=["linearizable"],
    )
    assert outcome.verdict is Verdict.FAIL, outcome


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ({"synchronous": "some"}, "synchronous must be one of any, all, none, not 'some'"),
        ({"failover": 1}, "failover must be true or false"),
        ({"reads": "standby"}, "reads must be one of primary, local"),
        ({"patience": "soon"}, "patience"),
    ],
)
def test_bad_options_are_refused(options: dict[str, Any], why: str) -> None:
    with pytest.raises(UsageError, match=why):
        postgresql(**options)


def test_who_waits_for_whom() -> None:
    addresses = {"n1": "127.0.0.1", "n2": "127.0.0.2", "n3": "127.0.0.3"}

    def waits(synchronous: str) -> str:
        [daemon] = postgresql(synchronous=synchronous).service.daemons("n2", addresses, "/data")
        [found] = [word for word in daemon.argv if word.startswith("synchronous_standby_names=")]
        return found.partition("=")[2]

    assert waits("any") == 'ANY 1 ("n1", "n3")'
    assert waits("all") == 'ANY 2 ("n1", "n3")'
    assert waits("none") == ""


def test_claims_follow_what_may_be_lost() -> None:
    def claimed(**options: Any) -> list[str]:
        return [claim.expect.name for claim in postgresql(**options).claims]

    assert claimed(synchronous="none") == claimed()
    assert claimed(failover=True) == ["set-final", *["lost_writes"] * 4]
    assert claimed(failover=True, synchronous="none") == claimed(reads="local") == []
