"""Redis with Sentinel as a target, on real nodes: what its clients do, what its errors mean, who is primary."""

import asyncio
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UnknownName, UsageError
from splitbrain.harness.basics.plugins import load
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.targets.protocols.request_errors import Unanswered
from splitbrain.targets.redis.target import SENTINEL_PORT, primary_of, redis, server_port
from splitbrain.targets.redis.wire import Line, failure
from tests.targets.installed import NEEDS
from tests.targets.local import LocalCluster, running, until
from tests.targets.outcomes import asked, outcomes

needs_redis = NEEDS["redis"]


async def server_of(cluster: LocalCluster, node: str) -> Line:
    return await Line.open(partial(cluster.dial, node, server_port(cluster.nodes, node)))


@needs_redis
def test_a_lock_expires(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis(lock="200ms")
        async with running(made, tmp_path, ["n1"]) as cluster:
            assert await asked(made, cluster, "n1", "lock", Operation("acquire", 1, 7)) == [7]
            await asyncio.sleep(0.3)
            assert await asked(made, cluster, "n1", "lock", Operation("acquire", 1, 8)) == [8]

    asyncio.run(main())


@needs_redis
def test_a_write_counts_once_enough_replicas_have_it(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis(copies=1)
        async with running(made, tmp_path, ["n1", "n2"]) as cluster:
            client = made.client("set", cluster, "n1")
            assert await outcomes(client, Operation("add", 1, 5), Operation("read", 1)) == [5, [5]]
            await cluster.pause(["n2"])
            [left_open] = await outcomes(client, Operation("add", 1, 6))
            assert left_open == (Indeterminate, {"type": "not-copied", "text": "0 of 1 replicas have it"})
            await cluster.resume(["n2"])
            await client.close()

    asyncio.run(main())


@needs_redis
def test_a_failover_moves_clients_and_a_former_primary_rejoins_as_a_replica(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis(failover_timeout="1s")
        async with running(made, tmp_path) as cluster:
            assert await made.primaries(cluster) == ["n1"], "the first node is the first primary"
            client = made.client("register", cluster, "n2")
            assert await outcomes(client, Operation("write", 1, 5)) == [5]
            await cluster.kill(["n1"])
            [(kind, _)] = await outcomes(client, Operation("read", 1))
            assert kind is Failed

            async def served() -> bool:
                return await outcomes(client, Operation("read", 1)) == [5]

            await until(served, 30)
            assert await outcomes(client, Operation("write", 1, 6)) == [6]
            [successor] = await made.primaries(cluster)
            assert successor != "n1"
            await cluster.start(["n1"])

            async def rejoined() -> bool:
                line = await server_of(cluster, "n1")
                try:
                    role = await line.call("ROLE")
                    assert isinstance(role, list)
                    return role[0] == b"slave" and await line.call("GET", "register/1") == b"6"
                except Unanswered:
                    return False
                finally:
                    line.close()

            await until(rejoined, 40)
            assert [(await primary_of(made.servers(cluster), "n1")).node] == await made.primaries(cluster)
            await client.close()
            for file in ("redis.conf", "sentinel.conf"):
                assert "CONFIG REWRITE" in (cluster.data("n1") / file).read_text(), "roles are kept in the data"

    asyncio.run(main())


@needs_redis
def test_a_primary_that_dies_meanwhile_leaves_writes_open_and_not_reads(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis()
        async with running(made, tmp_path, ["n1"]) as cluster:
            clients = [made.client("register", cluster, "n1") for _ in range(2)]
            for client in clients:
                await client.open()
            await cluster.pause(["n1"])
            ops = (Operation("write", 1, 5), Operation("read", 1))
            waiting = [asyncio.create_task(outcomes(client, op)) for client, op in zip(clients, ops, strict=True)]
            await asyncio.sleep(0.3)
            await cluster.kill(["n1"])
            [[(write, why)], [(read, _)]] = await asyncio.gather(*waiting)
            assert (write, read, why["type"]) == (Indeterminate, Failed, "broken")
            [(kind, error)] = await outcomes(clients[0], Operation("write", 1, 6))
            assert (kind, error["type"]) == (Failed, "not-sent")
            for client in clients:
                await client.close()

    asyncio.run(main())


@needs_redis
def test_a_sentinel_that_does_not_answer_costs_time_and_leaves_nothing_open(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis()
        async with running(made, tmp_path, ["n1"]) as cluster:
            await cluster.pause(["n1"], daemon=1)
            [(kind, error)] = await asked(made, cluster, "n1", "register", Operation("write", 1, 5))
            assert (kind, error["text"]) == (Failed, "no primary was found within 2 s")

    asyncio.run(main())


async def refused(line: Line, *command: str | int) -> tuple[str, type[Exception]]:
    """The code of an error, and what the table says of it."""
    with pytest.raises(Unanswered) as problem:
        await line.call(*command)
    said = failure(problem.value, harmless=False)
    return said.error["code"], type(said)


@needs_redis
def test_real_errors_of_a_server_that_may_not_write(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis(min_replicas=1)
        async with running(made, tmp_path, ["n1", "n2"]) as cluster:
            replica, primary = await server_of(cluster, "n2"), await server_of(cluster, "n1")
            assert await refused(replica, "SET", "x", 1) == ("READONLY", Failed)
            assert await refused(replica, "EVAL", "return redis.call('SET', 'x', 1)", 0) == ("READONLY", Failed)
            assert await replica.call("MULTI") == "OK"
            assert await refused(replica, "SET", "x", 1) == ("READONLY", Failed)
            assert await refused(replica, "EXEC") == ("EXECABORT", Failed)
            await replica.call("CONFIG", "SET", "replica-serve-stale-data", "no")
            await replica.call("REPLICAOF", cluster.addresses["n1"], 1)
            assert await refused(replica, "GET", "x") == ("MASTERDOWN", Failed)

            async def lonely() -> bool:
                try:
                    await primary.call("SET", "x", 1)
                except Unanswered as problem:
                    return failure(problem, harmless=False).error["code"] == "NOREPLICAS"
                return False

            await until(lonely)
            assert await refused(primary, "SET", "x", 1) == ("NOREPLICAS", Failed)
            replica.close()
            primary.close()

    asyncio.run(main())


@needs_redis
def test_real_errors_of_a_server_that_cannot(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis()
        async with running(made, tmp_path, ["n1"]) as cluster:
            line, other = await server_of(cluster, "n1"), await server_of(cluster, "n1")
            await line.call("RPUSH", "list", 1)
            assert await refused(line, "GET", "list") == ("WRONGTYPE", Failed)
            assert await refused(line, "EVALSHA", "0" * 40, 0) == ("NOSCRIPT", Failed)
            assert await refused(line, "NONSENSE") == ("ERR", Indeterminate), "what is not known leaves it open"
            await line.call("CONFIG", "SET", "maxmemory", 1)
            assert await refused(line, "SET", "x", 1) == ("OOM", Failed)
            await line.call("CONFIG", "SET", "maxmemory", 0)
            await line.call("CONFIG", "SET", "busy-reply-threshold", 50)
            endless = asyncio.create_task(refused(other, "EVAL", "while true do end", 0))

            async def busy() -> bool:
                return (await refused(line, "GET", "list"))[0] == "BUSY"

            await until(busy)
            assert await refused(line, "SET", "x", 1) == ("BUSY", Failed)
            await line.call("SCRIPT", "KILL")
            assert (await endless)[1] is Indeterminate
            line.close()
            other.close()

    asyncio.run(main())


@needs_redis
def test_a_server_that_is_loading_says_so(tmp_path: Path) -> None:
    async def main() -> None:
        made = redis()
        async with running(made, tmp_path, ["n1"]) as cluster:
            line = await server_of(cluster, "n1")
            await line.call("CONFIG", "SET", "appendfsync", "no")
            for _ in range(16):
                await line.calls([("SET", f"k{at}", "x" * 1000) for at in range(2_000)])
            line.close()
            await cluster.kill(["n1"])
            with (cluster.data("n1") / "redis.conf").open("a") as conf:
                conf.write("key-load-delay 2000\nloading-process-events-interval-bytes 10240\n")
            await cluster.start(["n1"])
            line = await server_of(cluster, "n1")
            assert await refused(line, "GET", "k1") == ("LOADING", Failed)
            line.close()

    asyncio.run(main())


def test_nodes_start_with_files_of_their_own() -> None:
    addresses = {"n1": "198.18.0.1", "n2": "198.18.0.2"}
    made = load("targets", "redis")(down_after="500ms", min_replicas=1)
    first, second = (made.service.daemons(node, addresses, "/data") for node in addresses)
    assert [daemon.port for daemon in (*first, *second)] == [6379, SENTINEL_PORT, 6380, SENTINEL_PORT]
    assert "replicaof" not in first[0].files["redis.conf"]
    assert "replicaof 198.18.0.1 6379\n" in second[0].files["redis.conf"]
    assert "min-replicas-to-write 1\n" in second[0].files["redis.conf"]
    for _, sentinel in (first, second):
        assert "sentinel monitor splitbrain 198.18.0.1 6379 2\n" in sentinel.files["sentinel.conf"]
        assert "sentinel down-after-milliseconds splitbrain 500\n" in sentinel.files["sentinel.conf"]
        assert "sentinel known-replica splitbrain 198.18.0.2 6380\n" in sentinel.files["sentinel.conf"]


def test_claims_can_be_judged() -> None:
    for claim in redis().claims:
        own = load("workloads", claim.workload)()
        assert claim.expect.name in own.expectations
        checker_factory(claim.expect.name)(**own.checker_options(claim.expect.name), **claim.expect.options)


def test_sentinels_are_given_the_time_that_they_sit_still() -> None:
    claims = {claim.id: claim for claim in redis().claims}
    usual, soon = claims["redis-converges"], claims["redis-converges-soon"]
    assert (usual.expect.options, soon.expect.options) == ({"within": 60}, {"within": 30})
    for fault in ("pause", "clock"):
        assert usual.speaks_for("register", [fault]) and not soon.speaks_for("register", [fault, "kill"])
    for fault in ("partition", "kill", "packet"):
        assert soon.speaks_for("register", [fault])
    assert redis(failover_timeout="10s", down_after="5s").claims[1].expect.options == {"within": 55}


@needs_redis
def test_a_sentinel_that_stood_still_only_watches(tmp_path: Path) -> None:
    """What the claims allow for, in the sentinel's own words."""

    async def main() -> None:
        async with running(redis(), tmp_path) as cluster:

            async def sits_still() -> bool:
                line = await Line.open(partial(cluster.dial, "n1", SENTINEL_PORT))
                said = await line.call("INFO", "sentinel")
                line.close()
                assert isinstance(said, bytes)
                return b"sentinel_tilt:1" in said

            assert not await sits_still()
            await cluster.pause(["n1"])
            await asyncio.sleep(2.5)
            await cluster.resume(["n1"])
            assert await until(sits_still)

    asyncio.run(main())


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ({"down_after": "soon"}, "redis: down_after: "),
        ({"failover_timeout": 0}, "redis: failover_timeout must be between"),
        ({"min_replicas": -1}, "redis: min_replicas must be an integer"),
        ({"lock": "2h"}, "redis: lock must be between"),
        ({"copies": -1}, "redis: copies must be an integer"),
        ({"sync": "seldom"}, "redis: sync must be always or everysec, not 'seldom'"),
    ],
)
def test_options_are_checked(options: dict[str, Any], why: str) -> None:
    with pytest.raises(UsageError, match=why):
        redis(**options)


def test_there_is_no_client_for_what_it_does_not_serve(tmp_path: Path) -> None:
    with pytest.raises(UnknownName, match="redis has no client for workload 'bank'"):
        redis().client("bank", LocalCluster(tmp_path), "n1")
