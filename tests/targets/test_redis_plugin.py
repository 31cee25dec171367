"""The protocol `redis` against scripted servers: logins, the probe, routes, and the outcome of each error."""

import random
from typing import Any

import pytest

from splitbrain.harness.basics.errors import NodeError, UsageError
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Failed, Indeterminate, WrongAnswer
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.protocols.connections import Tls
from splitbrain.targets.protocols.request_errors import NotSent
from splitbrain.targets.redis import routes
from splitbrain.targets.redis.protocol import Redis
from splitbrain.targets.redis.routes import slot_of
from splitbrain.workloads.append import Append
from splitbrain.workloads.transactions import Load
from tests.targets.outcomes import outcomes
from tests.targets.scripted_redis import HANG_UP, SILENCE, ScriptedRedis, in_turn

PRIMARY = [b"master", 0, []]
DATA = {"SET": "+OK", "GET": b"1", "DEL": 1, "SADD": 1, "SMEMBERS": [b"1"], "EXISTS": 0}
SERVER = {**DATA, "ROLE": PRIMARY, "EVAL": 1}
REDIS = {**SERVER, "INFO": b"redis_version:7.0.15\r\n"}
ALWAYS = [b"appendonly", b"yes", b"appendfsync", b"always"]
CLUSTER = {"layout": "cluster"}
REPLICAS = {"layout": "replicas", "role_command": "ROLE"}
WRITE = Operation("write", 0, 7)
APPEND = Operation("txn", None, [["append", 0, 7]])


def replica_of(host: str, state: bytes = b"connected") -> list[Any]:
    return [b"slave", host.encode(), 6379, state, 0]


def sentinel_of(host: str) -> dict[str, Any]:
    return {"ROLE": [b"sentinel", [b"group"]], "SENTINEL GET-MASTER-ADDR-BY-NAME group": [host.encode(), b"6379"]}


def owned_by(host: str) -> list[Any]:
    return [[0, 16383, [host.encode(), 6379]]]


def probed(cluster: ScriptedRedis, **options: Any) -> Any:
    return cluster.run(Redis(tls=False, **options).probe(cluster.servers))


def invoked(cluster: ScriptedRedis, accepted: Any, *ops: Operation) -> list[Any]:
    """Returns the value of each operation, or the type of its error."""

    async def main() -> list[Any]:
        workload = "append" if ops[0].f == "txn" else "register"
        client = Redis(accepted=accepted).client(workload, cluster.servers, "n1")
        try:
            return await outcomes(client, *ops)
        finally:
            await client.close()

    return [result[0] if isinstance(result, tuple) else result for result in cluster.run(main())]


@pytest.mark.parametrize(
    ("environment", "command", "password"),
    [
        ({}, ["redis-server", "--requirepass", "a b"], "a b"),
        ({}, ["redis-server", "--requirepass secret"], "secret"),
        ({}, ["dragonfly", "--requirepass=a=b"], "a=b"),
        ({"P": "it's $x"}, ["/bin/sh", "-ec", 'exec redis-server \\\n --requirepass "$P"; true'], "it's $x"),
        ({}, ["entry.sh", "bash", "-c", "redis-server --requirepass ${P:-usual}&& true"], "usual"),
        ({"P": "x"}, ["sh", "-c", "redis-server --requirepass '$P'"], "$P"),
        ({"REDIS_PASSWORD": "file"}, ["sh", "-c", 'redis-server --requirepass "$(cat /run/p)"'], "file"),
        ({"REDIS_PASSWORD": "ignored"}, ["redis-server", "--requirepass", "used"], "used"),
        ({"REDIS_ARGS": "--save '' --requirepass stack"}, [], "stack"),
        ({"VALKEY_PASSWORD": "valkey"}, [], "valkey"),
        ({"REDIS_PASSWORD": ""}, ["redis-server", "--requirepass"], None),
    ],
)
def test_the_password_comes_from_the_command_or_the_variables(environment, command, password) -> None:
    assert Redis.login_of(environment, command) == ({"password": password} if password else {})


def test_the_login_may_be_that_of_an_acl_user() -> None:
    command = ["redis-server", "--user", "default", "off", "--user", "app", "on", ">secret", "~*", "+@all"]
    assert Redis.login_of({}, command) == {"user": "app", "password": "secret"}


@pytest.mark.parametrize("script", [{"AUTH": "-WRONGPASS invalid pair"}, {"AUTH": "+OK", "PING": "-NOAUTH required"}])
def test_a_refused_login_is_quoted_and_not_tried_again(script) -> None:
    cluster = ScriptedRedis(n1=script)
    with pytest.raises(UsageError, match=r'refuses the login: "(WRONGPASS|NOAUTH) .*`password`'):
        probed(cluster, password="wrong")
    assert cluster.receivers("AUTH") == ["n1"]


@pytest.mark.system
def test_the_probe_waits_for_a_server_that_is_loading() -> None:
    cluster = ScriptedRedis(n1={**SERVER, "PING": in_turn("-LOADING data", HANG_UP, "+PONG")})
    assert probed(cluster)["layout"] == "single"


@pytest.mark.system
def test_a_server_that_closes_every_connection_is_not_said_to_need_tls(monkeypatch) -> None:
    async def refuse(tls, line):
        line.close()
        raise NotSent("the TLS handshake failed")

    monkeypatch.setattr(Tls, "start", refuse)
    cluster = ScriptedRedis(1, n1={"PING": HANG_UP})
    with pytest.raises(NodeError, match=r"without TLS, .+; with TLS, "):
        cluster.run(Redis().probe(cluster.servers))


@pytest.mark.system
def test_a_cluster_that_never_forms_is_explained() -> None:
    with pytest.raises(NodeError, match="has assigned 0 of 16384 slots"):
        probed(ScriptedRedis(1, n1={"CLUSTER SLOTS": []}))


@pytest.mark.system
def test_each_shard_gets_a_hash_tag_once_the_cluster_has_formed() -> None:
    halves = [[0, 99, [b"n1", 6379]], [100, 16383, [b"n2", 6379]]]
    node = {**SERVER, "CLUSTER SLOTS": in_turn([], halves[:1], halves)}
    protocol = Redis(accepted=(accepted := probed(ScriptedRedis(n1=node, n2=node))))
    assert sorted(slot_of(f"key{{{tag}}}") < 100 for tag in accepted["tags"]) == [False, True]
    protocol.meet(workload := Append())
    assert workload.shards == 2


def test_slots_are_those_of_the_specification() -> None:
    assert slot_of("123456789") == slot_of("a{123456789}{b}") == 0x31C3
    assert slot_of("{}123456789") != 0x31C3


def test_a_transaction_stays_in_one_shard_and_all_keys_are_used() -> None:
    class Context:
        free = (0,)
        random = random.Random(1)
        assign = staticmethod(lambda op: op)

    transactions = [{key for _, key, _ in Load(10, 4, 0.5, 1, 3).op(Context)[0].value} for _ in range(200)]
    assert all(len({key % 3 for key in keys}) == 1 for keys in transactions)
    assert set().union(*transactions) == set(range(10))


@pytest.mark.system
def test_a_proxy_is_offered_only_the_workloads_that_it_can_serve() -> None:
    accepted = probed(ScriptedRedis(n1={**DATA, "ROLE": HANG_UP, "INFO": HANG_UP}))
    assert (accepted["layout"], accepted["workloads"]) == ("single", ["set", "read-write"])


def test_if_nothing_works_the_server_is_quoted() -> None:
    with pytest.raises(UsageError, match=r'replies "NOPERM no keys"; set `user`'):
        probed(ScriptedRedis(n1={"": "-NOPERM no keys"}))


@pytest.mark.system
def test_the_probe_uses_only_its_own_keys() -> None:
    probed(cluster := ScriptedRedis(n1=SERVER))
    keyed = [command for _, command in cluster.received if command.split()[0] in DATA]
    assert keyed and all(command.split()[1].startswith("splitbrain:probe:") for command in keyed)


@pytest.mark.system
def test_unrelated_servers_are_refused_and_several_writers_are_not() -> None:
    sharing = {**SERVER, "GET splitbrain:probe:shared": b"n1"}
    assert probed(ScriptedRedis(n1=SERVER, n2=sharing))["layout"] == "writers"
    with pytest.raises(UsageError, match="n1 and n2 are both primaries"):
        probed(ScriptedRedis(1, n1=SERVER, n2={**SERVER, "GET": None}))


def test_leftovers_are_refused_and_kept() -> None:
    cluster = ScriptedRedis(n1={**SERVER, "EXISTS splitbrain:set/3": 1})
    with pytest.raises(UsageError, match="splitbrain:set/3 exists before the load"):
        cluster.run(Redis().prepare("set", cluster.servers))
    assert not cluster.receivers("DEL splitbrain:set")


@pytest.mark.system
@pytest.mark.parametrize(
    ("scripts", "covered"),
    [
        ({"n1": {**REDIS, "CONFIG": ALWAYS}}, ["pause", "kill"]),
        ({"n1": {**REDIS, "CONFIG": [b"appendonly", b"yes", b"appendfsync", b"everysec"]}}, ["pause"]),
        ({"n1": {**REDIS, "INFO": b"kvrocks_version:2.9\r\n", "CONFIG": ALWAYS}}, ["pause"]),
        ({"n1": SERVER, "n2": {"ROLE": replica_of("n1")}}, []),
    ],
    ids=["always", "everysec", "unknown-product", "replicas"],
)
def test_linearizability_is_claimed_under_the_faults_that_lose_no_writes(scripts, covered) -> None:
    claims = Redis(accepted=probed(ScriptedRedis(**scripts))).claims
    [strong] = [claim for claim in claims if (claim["expect"], claim["workload"]) == ("linearizable", "register")]
    claim = Claim.of("claim", "linearizable", workload="register", nemeses=strong["nemeses"])
    assert [fault for fault in ("pause", "kill", "power") if claim.speaks_for("register", [fault])] == covered


def test_replicas_must_keep_their_writes_until_the_first_fault() -> None:
    claims = [claim for claim in Redis(accepted=REPLICAS).claims if claim["workload"] == "set"]
    under_kills = [claim["expect"] for claim in claims if "kill" in claim["nemeses"]]
    assert {"set-full": {"linearizable": True, "before_faults": True}} in under_kills


@pytest.mark.system
@pytest.mark.parametrize(("identity", "layout"), [(b"run_id:a", "single"), (b"run_id:b", "writers")])
def test_proxies_of_one_server_owe_what_it_does(identity: bytes, layout: str) -> None:
    node = {**SERVER, "GET splitbrain:probe:shared": b"n1"}
    assert probed(ScriptedRedis(n1={**node, "INFO": b"run_id:a"}, n2={**node, "INFO": identity}))["layout"] == layout


@pytest.mark.system
def test_a_client_finds_the_primary_although_its_own_node_is_silent_or_outdated() -> None:
    sentinel = sentinel_of("n4")
    cluster = ScriptedRedis(n1={"PING": SILENCE}, n2={"ROLE": replica_of("n5")}, n3=sentinel, n4=SERVER, n5=None)
    assert invoked(cluster, REPLICAS, WRITE) == [7]
    assert cluster.receivers("SET") == ["n4"]


def test_a_client_asks_the_sentinels_although_its_own_node_is_a_primary() -> None:
    cluster = ScriptedRedis(n1=SERVER, n2=SERVER, n3=None, n4=sentinel_of("n2"))
    assert invoked(cluster, {**REPLICAS, "sentinels": [["n3", 6379], ["n4", 6379]]}, WRITE) == [7]
    assert cluster.receivers("SET") == ["n2"]


@pytest.mark.parametrize(
    ("later", "receivers"),
    [(HANG_UP, ["n2", "n2"]), (SILENCE, ["n2", "n2"]), ([b"n1", b"6379"], ["n2", "n1"])],
    ids=["killed", "paused", "failover"],
)
def test_a_client_keeps_its_connection_until_a_sentinel_names_another_primary(
    monkeypatch: pytest.MonkeyPatch, later: Any, receivers: list[str]
) -> None:
    monkeypatch.setattr(routes, "FOLLOW_S", 0)
    sentinel = {**sentinel_of("n2"), "SENTINEL GET-MASTER-ADDR-BY-NAME group": in_turn([b"n2", b"6379"], later)}
    cluster = ScriptedRedis(n1=SERVER, n2=SERVER, n3=sentinel)
    assert invoked(cluster, {**REPLICAS, "sentinels": [["n3", 6379]]}, WRITE, WRITE) == [7, 7]
    assert cluster.receivers("SET") == receivers


def test_a_new_client_does_not_believe_a_server_while_the_sentinels_are_down() -> None:
    assert invoked(ScriptedRedis(n1=SERVER, n2=None), {**REPLICAS, "sentinels": [["n2", 6379]]}, WRITE) == [Failed]


@pytest.mark.system
@pytest.mark.parametrize(("client", "sentinels"), [("server", [["sentinel", 6379]]), ("proxy", []), ("sentinel", [])])
def test_only_the_clients_of_the_watched_servers_get_sentinels(client: str, sentinels: list[Any]) -> None:
    cluster = ScriptedRedis(clients=[client], server=SERVER, proxy=SERVER, sentinel=sentinel_of("server"))
    assert probed(cluster)["sentinels"] == sentinels


def test_a_demoted_primary_is_left_and_the_write_is_not_sent_again() -> None:
    n1 = {"ROLE": in_turn(PRIMARY, PRIMARY, replica_of("n2")), "SET": "-READONLY replica"}
    cluster = ScriptedRedis(n1=n1, n2=SERVER)
    assert invoked(cluster, REPLICAS, WRITE, WRITE) == [Indeterminate, 7], "a proxy may have forged the error"
    assert cluster.receivers("SET") == ["n1", "n2"]


def test_the_primary_is_the_one_to_which_most_nodes_lead() -> None:
    cluster = ScriptedRedis(n1=SERVER, n2=SERVER, n3={"ROLE": replica_of("n2")}, n4=None)
    assert cluster.run(Redis(accepted=REPLICAS).primaries(cluster.servers)) == ["n2"]


@pytest.mark.parametrize(
    ("reply", "outcome", "receivers"),
    [
        ("-MOVED 1 n2:6379", 7, ["n1", "n2", "n2"]),
        ("-ASK 1 n2:6379", 7, ["n1", "n2", "n1", "n2"]),
        ("-MOVED 1 n1:6379", Failed, ["n1"] * 10),
        ("-MOVED 1 elsewhere.invalid:6379", Failed, ["n1", "n1"]),
        ("-TRYAGAIN later", Failed, ["n1", "n1"]),
        ("-CLUSTERDOWN down", Failed, ["n1", "n1"]),
        ("-ERR timeout", Indeterminate, ["n1", "n1"]),
        (HANG_UP, Indeterminate, ["n1", "n1"]),
    ],
    ids=["moved", "ask", "circle", "stranger", "tryagain", "down", "error", "lost"],
)
def test_only_a_redirection_makes_a_client_send_a_write_again(reply, outcome, receivers) -> None:
    cluster = ScriptedRedis(n1={"CLUSTER SLOTS": owned_by("n1"), "SET": reply}, n2={**DATA, "ASKING": "+OK"})
    assert invoked(cluster, CLUSTER, WRITE, WRITE) == [outcome, outcome]
    assert cluster.receivers("SET") == receivers
    assert len(cluster.receivers("ASKING")) == (2 if reply == "-ASK 1 n2:6379" else 0)


def test_a_redirected_transaction_is_sent_again_as_a_whole() -> None:
    n1 = {"CLUSTER SLOTS": owned_by("n1"), "MULTI": "+OK", "RPUSH": "-ASK 1 n2:6379", "EXEC": "-EXECABORT errors"}
    cluster = ScriptedRedis(n1=n1, n2={"ASKING": "+OK", "MULTI": "+OK", "RPUSH": "+QUEUED", "EXEC": [1]})
    assert invoked(cluster, CLUSTER, APPEND) == [APPEND.value]
    sent = [command.split()[0] for node, command in cluster.received if node == "n2"]
    assert sent == ["PING", "ASKING", "MULTI", "RPUSH", "EXEC"]


def test_the_slot_map_is_renewed_when_its_node_dies() -> None:
    def die() -> object:
        cluster.scripts["n1"] = None
        return HANG_UP

    cluster = ScriptedRedis(n1={"CLUSTER SLOTS": owned_by("n1"), "SET": die}, n2={**DATA, "CLUSTER": owned_by("n2")})
    assert invoked(cluster, CLUSTER, WRITE, WRITE) == [Indeterminate, 7]


def test_no_command_follows_a_refused_multi() -> None:
    cluster = ScriptedRedis(n1={"MULTI": "-NOPERM multi", "RPUSH": 1})
    assert invoked(cluster, {}, APPEND) == [Failed]
    assert not cluster.receivers("RPUSH")


@pytest.mark.parametrize("reply", ["-ERR upstream", "-READONLY replica", "-EXECABORT errors", None, HANG_UP])
def test_no_reply_of_a_possible_proxy_proves_that_a_write_failed(reply) -> None:
    cluster = ScriptedRedis(n1={"MULTI": "+OK", "RPUSH": "+QUEUED", "EXEC": reply, "SET": reply})
    assert invoked(cluster, {}, APPEND) == [Indeterminate]
    assert invoked(cluster, {}, WRITE) == [WrongAnswer if reply is None else Indeterminate]


@pytest.mark.parametrize(
    ("current", "done", "outcome"), [(b"1", ["+OK"], [1, 2]), (b"1", None, Failed), (b"3", ["+OK"], Failed)]
)
def test_compare_and_set_by_watch(current, done, outcome) -> None:
    script = {"WATCH": "+OK", "UNWATCH": "+OK", "GET": current, "MULTI": "+OK", "SET": "+QUEUED", "EXEC": done}
    cluster = ScriptedRedis(n1=script)
    assert invoked(cluster, {"compares_by": "watch"}, Operation("cas", 0, [1, 2])) == [outcome]
    assert len(cluster.receivers("SET")) + len(cluster.receivers("UNWATCH")) == 1


def test_an_edited_result_of_the_probe_is_a_usage_error() -> None:
    with pytest.raises(UsageError, match="accepted is not the result of a probe"):
        Redis(accepted={"workloads": ["bank"]})
