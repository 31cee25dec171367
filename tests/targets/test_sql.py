"""SQL databases as targets, on real servers: what the clients do, what errors of the servers mean, and short runs in
the simulator."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UnknownName, UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.targets.database import Database
from splitbrain.targets.mysql.mariadb import mariadb
from splitbrain.targets.postgresql.target import postgresql
from splitbrain.targets.protocols.request_errors import Refusal
from tests.support.supervised import needs_supervisor
from tests.targets.installed import NEEDS
from tests.targets.local import LocalCluster, running
from tests.targets.outcomes import asked, outcomes
from tests.targets.runs import run_plan

Make = Callable[..., Database]

DATABASES = [pytest.param(make, marks=NEEDS[make.__name__], id=make.__name__) for make in (postgresql, mariadb)]


@pytest.mark.long
@pytest.mark.parametrize("make", DATABASES)
def test_lists_are_appended_to_in_every_way_of_writing(tmp_path: Path, make: Make) -> None:
    async def main() -> None:
        first = make()
        async with running(first, tmp_path, ["n1"]) as cluster:
            for place, options in enumerate(
                ({"writes": "update"}, {"writes": "rewrite"}, {"for_update": True, "isolation": "read-committed"})
            ):
                key = 100 + place
                ops = [Operation("txn", None, [["append", key, n], ["r", key, None]]) for n in (1, 2)]
                last = (await asked(make(**options), cluster, "n1", "append", *ops))[-1]
                assert last == [["append", key, 2], ["r", key, [1, 2]]], options

    asyncio.run(main())


@pytest.mark.long
@pytest.mark.parametrize("options", [{}, {"index": True, "for_update": True}])
@pytest.mark.parametrize("make", DATABASES)
def test_reads_that_follow_one_another_are_one_question_about_a_range(
    tmp_path: Path, make: Make, options: dict[str, Any]
) -> None:
    async def main() -> None:
        made = make(scan=True, tables=2, **options)
        async with running(made, tmp_path, ["n1"]) as cluster:
            client = made.client("append", cluster, "n1")
            statements, run = [], client.run

            async def noted(statement: str) -> Any:
                statements.append(statement)
                return await run(statement)

            client.run = noted  # type: ignore[method-assign]
            steps = [["append", 2, 1], ["append", 4, 2], ["append", 3, 3]]
            reads = [["r", 6, None], ["r", 2, None], ["r", 3, None], ["r", 2, None]]
            [done] = await outcomes(client, Operation("txn", None, [*reads, *steps, *reads]))
            assert done == [
                *(["r", key, []] for key in (6, 2, 3, 2)),
                *steps,
                *(["r", 6, []], ["r", 2, [1]], ["r", 3, [3]], ["r", 2, [1]]),
            ]
            column, lock = ("sk", " FOR UPDATE") if options else ("id", "")
            asked_for = [
                f"SELECT id, val FROM lists0 WHERE {column} BETWEEN 2 AND 6{lock}",
                f"SELECT id, val FROM lists1 WHERE {column} BETWEEN 3 AND 3{lock}",
            ]
            assert [*statements[:2], *statements[-2:]] == asked_for * 2 and len(statements) == 7
            await client.close()
            ops = Operation("txn", None, [["w", 1, 5], ["r", 1, None], ["r", 2, None]])
            assert await asked(made, cluster, "n1", "txn", ops) == [[["w", 1, 5], ["r", 1, 5], ["r", 2, None]]]

    asyncio.run(main())


async def conflict(made: Database, cluster: LocalCluster, statement: str) -> list[Any]:
    """The codes of the errors that two transactions met that both read a row and then run `statement`."""
    sessions = [await made.protocol.session(made.servers(cluster), "n1") for _ in range(2)]
    for session in sessions:
        await session.run(made.protocol.dialect.isolate.format(level="SERIALIZABLE"))
        await session.run("START TRANSACTION")
        await session.run("SELECT val FROM numbers0 WHERE id = 0")

    async def change(session: Any) -> Any:
        try:
            await session.run(statement)
            await session.run("COMMIT")
        except Refusal as problem:
            return problem.code
        finally:
            session.close()
        return None

    return list(await asyncio.gather(*map(change, sessions)))


@pytest.mark.parametrize("make", DATABASES)
def test_a_transaction_that_lost_has_certainly_failed(tmp_path: Path, make: Make) -> None:
    async def main() -> None:
        made = make()
        async with running(made, tmp_path, ["n1"]) as cluster:
            await asked(made, cluster, "n1", "register", Operation("write", 0, 1))
            codes = await conflict(made, cluster, "UPDATE numbers0 SET val = val + 1 WHERE id = 0")
            [lost] = [code for code in codes if code is not None]
            assert lost in ("40001", 1213)
            assert made.protocol.dialect.definite(Refusal(lost, ""))
            assert await asked(made, cluster, "n1", "register", Operation("read", 0)) == [2]

    asyncio.run(main())


@pytest.mark.long
@pytest.mark.parametrize("make", DATABASES)
def test_a_server_that_was_killed_has_what_it_acknowledged_and_clients_come_back(tmp_path: Path, make: Make) -> None:
    async def main() -> None:
        made = make()
        async with running(made, tmp_path, ["n1"]) as cluster:
            client = made.client("register", cluster, "n1")
            assert await outcomes(client, Operation("write", 1, 5)) == [5]
            await cluster.kill(["n1"])
            [(kind, _)] = await outcomes(client, Operation("write", 1, 6))
            assert kind is Failed, "nothing was committed"
            await cluster.start(["n1"])
            await made.ready(cluster)
            assert await outcomes(client, Operation("read", 1)) == [5]
            await client.close()

    asyncio.run(main())


def run(tmp_path: Path, name: str, **fields: Any) -> Outcome:
    return run_plan(tmp_path, **{"target": name, "nodes": 1, "time": 4, "workload": "append", **fields})


@pytest.mark.long
@pytest.mark.parametrize("make", DATABASES)
@needs_supervisor
def test_it_is_serializable_in_the_simulator(tmp_path: Path, make: Make) -> None:
    outcome = run(tmp_path, make().name)
    assert outcome.verdict is Verdict.PASS, outcome


@pytest.mark.long
@NEEDS["postgresql"]
@needs_supervisor
def test_snapshots_that_were_asked_for_are_seen_not_to_be_serializable(tmp_path: Path) -> None:
    outcome = run(
        tmp_path,
        "postgresql",
        target={"name": "postgresql", "isolation": "repeatable-read"},
        workload={"name": "append", "keys": 6, "rate": 300},
        expect=["snapshot-isolation", "serializable"],
    )
    verdicts = {claim.id: claim.verdict for claim in outcome.claims}
    assert verdicts == {"snapshot-isolation": Verdict.PASS, "serializable": Verdict.FAIL}, outcome


@pytest.mark.long
@needs_supervisor
@pytest.mark.parametrize(
    ("target", "verdict"),
    [
        pytest.param(
            {"name": "mariadb", "isolation": "repeatable-read", "settings": {"innodb_snapshot_isolation": False}},
            Verdict.FAIL,
            marks=NEEDS["mariadb"],
        ),
        pytest.param(
            {"name": "mariadb", "isolation": "repeatable-read", "for_update": True},
            Verdict.PASS,
            marks=NEEDS["mariadb"],
        ),
        pytest.param(
            {"name": "postgresql", "isolation": "read-committed", "for_update": True},
            Verdict.FAIL,
            marks=NEEDS["postgresql"],
        ),
    ],
)
def test_transfers_are_claimed_to_be_safe_only_where_they_are(tmp_path: Path, target: Any, verdict: Verdict) -> None:
    outcome = run(tmp_path, target["name"], target=target, workload={"name": "bank", "rate": 300}, expect=["bank"])
    assert outcome.verdict is verdict, outcome.claims
    assert any(claim.workload == "bank" for claim in outcome.experiment.target.claims) is (verdict is Verdict.PASS)


RANGES = {"name": "append", "keys": 6, "writes_per_key": 4, "rate": 300}
"""New rows all the time, in the ranges that others read."""


@pytest.mark.long
@pytest.mark.parametrize("make", DATABASES)
@needs_supervisor
def test_it_is_serializable_for_transactions_that_read_ranges(tmp_path: Path, make: Make) -> None:
    outcome = run(tmp_path, make().name, target={"name": make().name, "scan": True, "tables": 1}, workload=RANGES)
    assert outcome.verdict is Verdict.PASS, outcome


@pytest.mark.long
@NEEDS["postgresql"]
@needs_supervisor
def test_snapshots_let_rows_appear_in_ranges_that_others_have_read(tmp_path: Path) -> None:
    target = {"name": "postgresql", "isolation": "repeatable-read", "scan": True, "tables": 1}
    outcome = run(
        tmp_path,
        "postgresql",
        target=target,
        workload=RANGES,
        expect=["snapshot-isolation", "serializable"],
    )
    snapshots, serializable = outcome.claims
    assert (snapshots.verdict, serializable.verdict) == (Verdict.PASS, Verdict.FAIL), outcome
    assert "G2-item" in {anomaly.type for anomaly in serializable.anomalies}


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ({"isolation": "strong"}, "isolation must be one of"),
        ({"writes": "insert"}, "writes must be one of upsert, update, rewrite"),
        ({"tables": 0}, "tables must be an integer"),
        ({"index": 1}, "index must be true or false"),
        ({"scan": "all"}, "scan must be true or false"),
        ({"settings": ["fsync"]}, "settings must be a mapping"),
        ({"settings": {"fsync=off -c x": 1}}, "is not the name of a setting"),
        ({"settings": {"fsync": None}}, "the setting fsync must be a string"),
    ],
)
@pytest.mark.parametrize("make", [postgresql, mariadb])
def test_bad_options_are_refused(make: Make, options: dict[str, Any], why: str) -> None:
    with pytest.raises(UsageError, match=why):
        make(**options)


def test_what_it_cannot_do_is_refused() -> None:
    made = postgresql()
    with pytest.raises(UnknownName, match="no client for workload 'lock'"):
        made.client("lock", None, "n1")  # type: ignore[arg-type]
    with pytest.raises(UsageError, match="set `nodes` to 1"):
        resolve(Plan.build({"target": "mariadb", "workload": "append", "nodes": 2}))


def test_claims_follow_the_level_of_isolation() -> None:
    def promised(made: Database, workload: str) -> Any:
        return next((claim.expect.name for claim in made.claims if claim.workload == workload), None)

    assert promised(postgresql(), "append") == "serializable"
    assert promised(postgresql(isolation="repeatable-read"), "append") == "snapshot-isolation"
    assert promised(postgresql(isolation="read-committed"), "bank") is None
