"""etcd as a target, on real nodes: what its clients do, what its errors mean, who leads."""

import asyncio
import json
from collections.abc import Awaitable
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import NodeError, UnknownName, UsageError
from splitbrain.harness.basics.plugins import load
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.observers.replicas import compare_replicas
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.targets.etcd.target import demand, etcd
from tests.targets.installed import NEEDS
from tests.targets.local import LocalCluster, running, until
from tests.targets.outcomes import asked, outcomes

needs_etcd = NEEDS["etcd"]

FAST: dict[str, Any] = {"election_ms": 300, "heartbeat_ms": 30}


@needs_etcd
def test_a_watch_reports_every_change_from_its_beginning_on(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd()
        async with running(made, tmp_path) as cluster:
            writer, watcher = made.client("watch", cluster, "n1"), made.client("watch", cluster, "n2")
            poll = Operation("poll")
            [(kind, error)] = await outcomes(watcher, poll)
            assert (kind, error["type"]) == (Failed, "no-watch")
            [[first, _]] = await outcomes(writer, Operation("write", 1, 5))
            [begin] = await outcomes(watcher, Operation("watch", None, first))
            assert begin == first
            await outcomes(writer, Operation("write", 2, 6), Operation("write", 1, 7))
            changes: list[Any] = []
            while len(changes) < 3:
                [found] = await outcomes(watcher, poll)
                changes += found
            assert changes == [[first, 1, 5], [first + 1, 2, 6], [first + 2, 1, 7]]
            assert await outcomes(watcher, Operation("watch"), poll) == [first + 3, []]
            [[last, _]] = await outcomes(writer, Operation("write", 3, 8))
            assert await outcomes(watcher, poll) == [[[last, 3, 8]]]
            await cluster.kill(["n2"])
            [(kind, error)] = await outcomes(watcher, poll)
            assert (kind, error["type"]) == (Failed, "broken")
            [(kind, error)] = await outcomes(watcher, Operation("watch"))
            assert (kind, error["type"]) == (Failed, "not-sent")
            await writer.close()
            await watcher.close()

    asyncio.run(main())


@needs_etcd
def test_a_resource_refuses_a_holder_that_is_late(tmp_path: Path) -> None:
    async def main() -> None:
        made, lax = etcd(lease="1h", **FAST), etcd(fencing=False, **FAST)
        async with running(made, tmp_path, ["n1"]) as cluster:
            first, second = (made.client("fenced-lock", cluster, "n1") for _ in range(2))
            [old] = await outcomes(first, Operation("acquire", 1, 5))
            assert await outcomes(second, Operation("acquire", 1, 6)) == [(Failed, {"current": 5})]
            assert await outcomes(first, Operation("read", 1), Operation("write", 1, [old, 7])) == [None, [old, 7]]
            for lease in (await demand(cluster, "n1", "/v3/lease/leases", {}))["leases"]:
                await demand(cluster, "n1", "/v3/lease/revoke", lease)
            [new] = await outcomes(second, Operation("acquire", 1, 6))
            assert new > old
            assert await outcomes(first, Operation("write", 1, [old, 8])) == [[old, 8]], "nothing newer was written yet"
            assert await outcomes(second, Operation("write", 1, [new, 9])) == [[new, 9]]
            late = Operation("write", 1, [old, 10])
            assert await outcomes(first, late) == [(Failed, {"current": [new, 9]})]
            assert await outcomes(first, Operation("release", 1, old)) == [(Failed, {"current": 6})]
            assert await asked(lax, cluster, "n1", "fenced-lock", late, Operation("read", 1)) == [[old, 10], [old, 10]]
            assert await outcomes(second, Operation("release", 1, new), Operation("release", 1, new)) == [
                new,
                (Failed, {"current": None}),
            ]
            await first.close()
            await second.close()

    asyncio.run(main())


@needs_etcd
def test_a_transaction_that_meets_a_change_fails_and_changes_nothing(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd(**FAST)
        async with running(made, tmp_path, ["n1"]) as cluster:
            clients = [made.client("append", cluster, "n1") for _ in range(8)]
            ops = [Operation("txn", None, [["append", 1, element]]) for element in range(8)]
            answers = await asyncio.gather(*(outcomes(client, op) for client, op in zip(clients, ops, strict=True)))
            held = {answer[0][0][2] for answer in answers if isinstance(answer[0], list)}
            failed = [answer[0][1]["type"] for answer in answers if isinstance(answer[0], tuple)]
            assert held and failed and set(failed) == {"conflict"}
            [[[_, _, found]]] = await outcomes(clients[0], Operation("txn", None, [["r", 1, None]]))
            assert sorted(found) == sorted(held)
            for client in clients:
                await client.close()

    asyncio.run(main())


@needs_etcd
def test_a_lock_with_a_lease_goes_by_itself(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd(lease="1s", **FAST)
        async with running(made, tmp_path, ["n1"]) as cluster:
            client = made.client("lock", cluster, "n1")
            assert await outcomes(client, Operation("acquire", 1, 7)) == [7]

            async def gone() -> bool:
                return await outcomes(client, Operation("acquire", 1, 8)) == [8]

            await until(gone)
            await client.close()

    asyncio.run(main())


@pytest.mark.parametrize(("election_ms", "least"), [(1000, 2), (2000, 3), (5000, 8)])
@needs_etcd
def test_etcd_grants_no_shorter_lease_than_we_say(tmp_path: Path, election_ms: int, least: int) -> None:
    async def main() -> None:
        made = etcd(lease="1s", election_ms=election_ms)
        assert made.protocol.lease_s == least
        async with running(made, tmp_path, ["n1"]) as cluster:
            assert (await demand(cluster, "n1", "/v3/lease/grant", {"TTL": "1"}))["TTL"] == str(least)

    asyncio.run(main())


@needs_etcd
def test_nobody_there_is_definite_and_a_node_that_dies_meanwhile_is_not_but_for_reads(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd(**FAST)
        async with running(made, tmp_path) as cluster:
            writer, reader = (made.client("register", cluster, "n1") for _ in range(2))
            assert await outcomes(writer, Operation("write", 1, 5)) == [5]
            assert await outcomes(reader, Operation("read", 1)) == [5]
            await cluster.pause(["n2", "n3"])
            waiting = [
                asyncio.create_task(outcomes(client, op))
                for client, op in ((writer, Operation("write", 1, 6)), (reader, Operation("read", 1)))
            ]
            await asyncio.sleep(0.5)
            await cluster.kill(["n1"])
            [[(write, why)], [(read, _)]] = await asyncio.gather(*waiting)
            assert (write, read) == (Indeterminate, Failed)
            assert why["type"] == "broken"
            [(kind, error)] = await outcomes(writer, Operation("write", 1, 7))
            assert (kind, error["type"]) == (Failed, "not-sent")
            await cluster.resume(["n2", "n3"])
            await cluster.start(["n1"])
            await made.ready(cluster)
            assert (await outcomes(writer, Operation("read", 1)))[0] in (5, 6), "the same client goes on"
            await writer.close()
            await reader.close()

    asyncio.run(main())


@needs_etcd
def test_without_a_majority_writes_are_open_reads_fail_and_serializable_reads_are_answered(tmp_path: Path) -> None:
    async def main() -> None:
        made, lenient = etcd(**FAST), etcd(serializable=True, **FAST)
        async with running(made, tmp_path) as cluster:
            assert await asked(made, cluster, "n1", "register", Operation("write", 1, 5)) == [5]
            assert await asked(made, cluster, "n1", "register", Operation("read", 1)) == [5]
            await cluster.pause(["n2", "n3"])
            expected = [
                (made, "register", Operation("write", 1, 6), Indeterminate),
                (made, "register", Operation("cas", 1, [5, 7]), Indeterminate),
                (made, "register", Operation("read", 1), Failed),
                (made, "append", Operation("txn", None, [["append", 1, 1]]), Failed),
                (made, "set", Operation("add", 1, 1), Indeterminate),
                (made, "lock", Operation("acquire", 1, 1), Indeterminate),
            ]
            answers = await asyncio.gather(
                *(asked(one, cluster, "n1", workload, op) for one, workload, op, _ in expected)
            )
            for (_, workload, op, outcome), [(kind, error)] in zip(expected, answers, strict=True):
                assert kind is outcome, (workload, op.f, error)
                assert "request timed out" in error["text"], error
            assert await asked(lenient, cluster, "n1", "register", Operation("read", 1)) == [5]
            assert await made.primaries(cluster) in ([], ["n1"])
            await cluster.resume(["n2", "n3"])

    asyncio.run(main())


@needs_etcd
def test_what_etcd_refuses_as_it_comes_in_is_definite(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd(**FAST)
        async with running(made, tmp_path, ["n1"]) as cluster:
            client = made.client("append", cluster, "n1")
            long = Operation("txn", None, [["append", 1, 10**18 + at] for at in range(100_000)])
            [(kind, error)] = await outcomes(client, long)
            assert (kind, error["text"]) == (Failed, "etcdserver: request is too large")
            wide = Operation("txn", None, [["append", at, at] for at in range(129)])
            [(kind, error)] = await outcomes(client, wide)
            assert (kind, error["text"]) == (Failed, "etcdserver: too many operations in txn request")
            assert await outcomes(client, Operation("txn", None, [["r", 1, None]])) == [[["r", 1, []]]]
            await client.close()

    asyncio.run(main())


@needs_etcd
def test_one_leads_and_another_when_that_one_dies(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd(**FAST)
        async with running(made, tmp_path) as cluster:
            [leader] = await until(lambda: made.primaries(cluster))
            await cluster.kill([leader])
            found = await until(lambda: made.primaries(cluster))
            assert found != [leader]
            await cluster.start([leader])
            await made.ready(cluster)
            assert len(await until(lambda: made.primaries(cluster))) == 1
            await cluster.pause(found)
            assert found[0] not in await made.primaries(cluster), "a paused node answers nobody"
            await cluster.resume(found)

    asyncio.run(main())


def test_the_start_line_is_that_of_the_manual() -> None:
    addresses = {"n1": "198.18.0.1", "n2": "198.18.0.2"}
    made = load("targets", "etcd")(snapshot_count=77, catch_up_entries=9)
    [daemon] = made.service.daemons("n2", addresses, "/data")
    assert daemon.port == 2379
    assert daemon.argv == ("etcd", "--config-file", "/data/etcd.yml")
    config = json.loads(daemon.files["etcd.yml"])
    assert config["name"] == "n2"
    assert config["initial-cluster"] == "n1=http://198.18.0.1:2380,n2=http://198.18.0.2:2380"
    assert config["listen-client-urls"] == "http://198.18.0.2:2379"
    assert config["data-dir"].startswith("/data/")
    assert (config["initial-cluster-state"], config["snapshot-count"]) == ("new", 77)
    assert config["SnapshotCatchUpEntries"] == config["experimental-snapshot-catch-up-entries"] == 9


@needs_etcd
def test_each_member_shows_its_own_copy(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd()
        async with running(made, tmp_path) as cluster:
            client = made.client("register", cluster, cluster.nodes[0])
            await client.open()
            await client.invoke(Operation("write", 3, 7))
            await client.close()

            async def all_agree() -> bool:
                compared = await compare_replicas(made, cluster)
                return (compared["answered"], compared["same"]) == (list(cluster.nodes), 2)

            await until(all_agree, 120)
            held = await until(lambda: made.replica(cluster, cluster.nodes[1]), 120)
            assert held == {"revision of the store": "2", "register/3": "7 (revision 2)"}
            await cluster.kill([cluster.nodes[1]])
            assert await made.replica(cluster, cluster.nodes[1]) is None

    asyncio.run(main())


async def done(change: Awaitable[None]) -> bool:
    """Whether a change was made: etcd refuses it while not all members have been connected for 5 s."""
    try:
        await change
    except Failed as refused:
        assert refused.error["text"] in ("etcdserver: unhealthy cluster", "no node reports being the leader")
        return False
    return True


@pytest.mark.long
@needs_etcd
def test_a_member_leaves_and_comes_back_with_nothing(tmp_path: Path) -> None:
    async def main() -> None:
        made = etcd(**FAST)
        async with running(made, tmp_path) as cluster:
            assert await asked(made, cluster, "n1", "register", Operation("write", 1, 5)) == [5]
            [leader] = await until(lambda: made.primaries(cluster))
            [other, *_] = [node for node in cluster.nodes if node != leader]
            for node in (leader, other):
                await until(lambda node=node: done(made.membership.leave(cluster, node)), 30)

                async def gone(node: str = node) -> bool:
                    try:
                        return node not in await made.membership.members(cluster)
                    except NodeError:
                        return False

                await until(gone)
                [(kind, error)] = await asked(made, cluster, node, "register", Operation("read", 1))
                assert (kind, error["type"]) == (Failed, "not-sent")

                await until(lambda node=node: done(made.membership.join(cluster, node)), 30)
                await made.ready(cluster)
                assert sorted(await made.membership.members(cluster)) == ["n1", "n2", "n3"]
                assert await asked(made, cluster, node, "register", Operation("read", 1)) == [5]
                await cluster.kill([node])
                await cluster.start([node])
                await made.ready(cluster)
            with pytest.raises(Failed, match="n9 is no member"):
                await made.membership.leave(cluster, "n9")

    asyncio.run(main())


@pytest.mark.parametrize("options", [{}, {"serializable": True}, {"lease": "5s"}], ids=str)
def test_claims_can_be_judged_and_say_less_where_an_option_takes_it_away(options: dict[str, Any]) -> None:
    made = etcd(**options)
    claimed = {claim.workload: claim.expect for claim in made.claims if claim.expect.name != "replicas-agree"}
    for workload, expect in [(claim.workload, claim.expect) for claim in made.claims]:
        own = load("workloads", workload)()
        assert expect.name in own.expectations
        checker_factory(expect.name)(**own.checker_options(expect.name), **expect.options)
    assert ("register" in claimed) is ("serializable" not in options)
    assert ("lock" in claimed) is ("lease" not in options)


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ({"serializable": "yes"}, "etcd: serializable must be true or false, not 'yes'"),
        ({"lease": 0}, "etcd: lease must be between 1 s and 3600 s"),
        ({"election_ms": 100}, "at least five times heartbeat_ms, not 100"),
        ({"heartbeat_ms": True}, "etcd: heartbeat_ms must be an integer"),
        ({"snapshot_count": 0}, "etcd: snapshot_count must be an integer"),
    ],
)
def test_options_are_checked(options: dict[str, Any], why: str) -> None:
    with pytest.raises(UsageError, match=why):
        etcd(**options)


def test_there_is_no_client_for_what_it_does_not_serve(tmp_path: Path) -> None:
    with pytest.raises(
        UnknownName, match="etcd has no client for workload 'bank'; supported: register, append, set, lock"
    ):
        etcd().client("bank", LocalCluster(tmp_path), "n1")
