"""The default claims of every protocol follow the deployment, and each command says why they are weak."""

from __future__ import annotations

import logging
from pathlib import Path
from typing import Any

import pytest
import yaml

from splitbrain.harness.cli.new_target import write_for_compose
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running._launch.warnings import warn_once
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.targets._protocols.mongodb.plugin import Mongodb

KEPT = {"lost-writes": 0}
KEPT_BY_PLUGIN = {"lost_writes": 0}
"""A plugin uses the installed name of the checker, and a generated file the printed one."""
DELIVERED = {"total-queue": {"redelivery": True}}
SET = {"set-full": {"linearizable": True}}


def three(**service: Any) -> dict[str, Any]:
    return {f"db{number}": {**service, "expose": [1]} for number in (1, 2, 3)}


def one(**service: Any) -> dict[str, Any]:
    return {"db": service}


SYNCHRONOUS_SPILO = {"SPILO_CONFIGURATION": "bootstrap: {dcs: {synchronous_mode: true}}"}
BITNAMI_PAIR = {
    "db1": {"image": "bitnami/postgresql", "environment": {"POSTGRESQL_REPLICATION_MODE": "master"}},
    "db2": {"image": "bitnami/postgresql", "environment": {"POSTGRESQL_REPLICATION_MODE": "slave"}},
}
DIRTY = ["read-uncommitted", KEPT]

COMPOSE_FILES = {
    "standalone-mongodb": (one(image="mongo:7"), "linearizable", [KEPT], "a standalone server"),
    "replica-set": (one(image="mongo:7", command="--replSet rs"), "linearizable", ["linearizable"], ""),
    "galera": (three(image="bitnami/mariadb-galera:11.4"), "read-committed", DIRTY, "Galera"),
    "xtradb": (three(image="percona/percona-xtradb-cluster:8.0"), "read-committed", DIRTY, "Galera"),
    "mysql": (one(image="mysql"), "serializable", DIRTY, "InnoDB"),
    "postgresql": (one(image="postgres"), "serializable", ["serializable", KEPT], ""),
    "unsynced": (one(image="postgres", command="-c synchronous_commit=off"), "serializable", [], "commit = off"),
    "standby": (BITNAMI_PAIR, "serializable", ["serializable", KEPT], "nothing seems to promote"),
    "patroni": (three(image="patroni"), "serializable", [], "is asynchronous"),
    "repmgr": (three(image="bitnami/postgresql-repmgr"), "serializable", [], "is asynchronous"),
    "spilo": (three(image="zalando/spilo-17", environment=SYNCHRONOUS_SPILO), "serializable", DIRTY, "is synchronous"),
    "cockroach": (three(image="cockroachdb/cockroach"), "serializable", DIRTY, "topology is unknown"),
    "redis": (one(image="redis"), SET, [{"set-full": SET["set-full"] | {"before_faults": True}}], "appendfsync"),
    "durable-redis": (one(image="redis", command="--appendonly yes --appendfsync always"), SET, [SET], ""),
    "redpanda": (one(image="redpandadata/redpanda", command="redpanda start --mode dev-container"), "log", [], "Redp"),
    "kafka": (one(image="apache/kafka"), "log", ["log"], "sync: always"),
    "old-lavinmq": (one(image="cloudamqp/lavinmq:2.4.1"), DELIVERED, [DELIVERED], "LavinMQ 2.4.1"),
    "lavinmq": (one(image="cloudamqp/lavinmq:2.10.0"), DELIVERED, [DELIVERED], ""),
    "nats": (one(image="nats", command="-js"), "set-full", ["set-full"], "sync_interval"),
}


@pytest.mark.parametrize("name", COMPOSE_FILES)
def test_the_generated_claims_suit_the_compose_file(tmp_path: Path, name: str) -> None:
    services, first, under_kill, why = COMPOSE_FILES[name]
    (tmp_path / "compose.yaml").write_text(yaml.safe_dump({"services": services}))
    write_for_compose(tmp_path / "new", tmp_path / "compose.yaml", "python", None)
    text = (tmp_path / "new" / "claims.yaml").read_text()
    own = [claim for claim in yaml.safe_load(text)["claims"] if "workload" in claim]
    assert own[0]["expect"] == first
    assert [claim["expect"] for claim in own if "kill" in claim["nemeses"]] == under_kill
    assert ("The default claims" in text) == bool(why)
    assert why in text.replace("\n  #", "")


def target(folder: Path, client: Any, command: str, **fields: Any) -> str:
    file = folder / "db.yaml"
    file.write_text(yaml.safe_dump({"command": command, "count": 3, "client": client, **fields}))
    return str(file)


def claimed(file: str, fault: str) -> list[str]:
    return [claim.expect.name for claim in resolve(Plan.build({"target": file, "nemeses": [fault]})).claims]


@pytest.mark.parametrize(
    ("client", "command", "unsafe", "safe", "why"),
    [
        ("amqp", "lavinmq", "power", "kill", "its version is unknown"),
        ("amqp", "sh -c 'exec lavinmq --no-sync'", "power", "kill", "`sync` turned off"),
        ("kafka", "rpk redpanda start --mode dev-container", "kill", "pause", "production mode"),
        ("etcd", "etcd --unsafe-no-fsync", "power", "kill", "--unsafe-no-fsync"),
        ("zookeeper", "java -Dzookeeper.forceSync=no Server", "power", "kill", "forceSync=no"),
    ],
)
def test_a_server_that_does_not_sync_must_only_survive(
    tmp_path: Path, client: str, command: str, unsafe: str, safe: str, why: str
) -> None:
    file = target(tmp_path, client, command)
    assert claimed(file, unsafe) == ["no-crash"]
    assert claimed(file, safe)[0] != "no-crash"
    [reason] = resolve(Plan.build({"target": file})).target.claim_reasons
    assert why in reason


def test_redpanda_in_production_mode_survives_a_power_loss(tmp_path: Path) -> None:
    file = target(tmp_path, "kafka", "redpanda", files={"redpanda.yaml": "redpanda: {developer_mode: false}"})
    assert claimed(file, "power") == ["log"]


def test_nats_claims_power_losses_only_if_its_settings_sync(tmp_path: Path) -> None:
    settings = tmp_path / "nats.conf"
    settings.write_text("jetstream {\n  # sync_interval: always\n}\n")
    file = target(tmp_path, "nats", "nats-server -c {folder}/nats.conf")
    with pytest.raises(UsageError, match=r"(?s)has no claim .* NATS syncs only every two minutes"):
        claimed(file, "power")
    settings.write_text('jetstream {\n  sync_interval: "always"\n}\n')
    assert claimed(file, "power")[0] in ("set-full", "log")


def test_a_file_with_its_own_claims_gets_no_reason(tmp_path: Path) -> None:
    file = target(tmp_path, "nats", "nats-server", claims=["set-full"])
    assert not resolve(Plan.build({"target": file})).target.claim_reasons


@pytest.mark.parametrize(
    ("accepted", "under_partitions", "under_kills"),
    [
        ({"replicated": True, "default_write_concern": 1}, ["works-again"], ["works-again"]),
        ({"replicated": True, "default_write_concern": "majority"}, [KEPT_BY_PLUGIN], [KEPT_BY_PLUGIN]),
        (
            {"replicated": False, "default_write_concern": 1},
            ["linearizable", KEPT_BY_PLUGIN, "works-again"],
            ["works-again"],
        ),
        ({"replicated": True}, ["works-again"], ["works-again"]),
    ],
    ids=["4.2", "5.0", "standalone", "earlier-plan"],
)
def test_the_default_concerns_of_mongodb(accepted: Any, under_partitions: list[Any], under_kills: list[Any]) -> None:
    protocol = Mongodb(write_concern="default", read_concern="default", accepted=accepted)
    own = [claim for claim in protocol.claims if claim["workload"] == "register"]
    assert [claim["expect"] for claim in own if "partition" in claim["nemeses"]] == under_partitions
    assert [claim["expect"] for claim in own if "kill" in claim["nemeses"]] == under_kills
    assert protocol.claim_reasons


@pytest.mark.parametrize(
    ("protocol", "options"),
    [
        ("kafka", {"acks": 1}),
        ("amqp", {"queues": "classic"}),
        ("etcd", {"serializable": True}),
        ("zookeeper", {"reads": "local"}),
        ("mongodb", {"read_concern": "local"}),
    ],
)
def test_an_option_that_weakens_the_claims_has_a_reason(protocol: str, options: dict[str, Any]) -> None:
    factory = plugins.load("protocols", protocol)
    [reason] = factory(**options).claim_reasons
    assert reason not in factory().claim_reasons


def test_many_runs_give_a_reason_once_and_as_a_note(caplog: pytest.LogCaptureFixture) -> None:
    with caplog.at_level(logging.WARNING):
        for _ in range(2):
            warn_once({("weak", "claims_1"): "the default claims are weak"})
    assert caplog.messages == ["note: weak: the default claims are weak"]
