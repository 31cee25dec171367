"""The promises of Apache Kafka and Redpanda. `acks` and `sync` are options of the clients."""

from __future__ import annotations

from splitbrain.targets._promises.rows import (
    ANY_FAULT,
    CRASHES,
    FOR_EACH_WRITE,
    NEVER,
    POWER,
    SYNCS,
    Not,
    Product,
    Row,
    Trait,
    in_memory,
)

_KAFKA = "https://kafka.apache.org/documentation/"
_REDPANDA = "https://docs.redpanda.com/current"

FLUSH_MESSAGES = "log.flush.interval.messages"

BROKERS = "brokers for internal topics"
TOO_FEW, ENOUGH = "too few", "enough"


def _leader_only(source: str) -> Row:
    return Row(
        id="leader-only",
        when={"acks": "1"},
        loses=ANY_FAULT,
        says="a new leader may lack a record that only the old one has acknowledged",
        source=source,
        advice="to allow no loss, set `acks: all`",
    )


KAFKA = Product(
    name="Kafka",
    defaults={FLUSH_MESSAGES: "9223372036854775807", BROKERS: ENOUGH},
    rows=(
        Row(
            id="replicated",
            when={"acks": "all"},
            keeps=("kill",),
            says="a committed record is kept as long as one in-sync replica keeps its log",
            source=f"{_KAFKA}#replication",
        ),
        Row(
            id="topic-syncs",
            when={"sync": "always"},
            keeps=POWER,
            says="with `flush.messages = 1`, a broker syncs each record of the topic",
            source=f"{_KAFKA}#topicconfigs_flush.messages",
        ),
        Row(
            id="broker-syncs",
            when={FLUSH_MESSAGES: "1"},
            keeps=POWER,
            says="the broker syncs each record of every topic",
            source=f"{_KAFKA}#brokerconfigs_{FLUSH_MESSAGES}",
        ),
        Row(
            id="unsynced",
            when={"acks": "all", "sync": "default", FLUSH_MESSAGES: Not("1")},
            loses=POWER,
            says="brokers acknowledge a record before they sync it",
            source=f"{_KAFKA}#appvsosflush",
            advice="to allow no loss, set the client's option `sync: always`",
        ),
        _leader_only(f"{_KAFKA}#producerconfigs_acks"),
        Row(
            id="too-few-brokers",
            when={BROKERS: TOO_FEW},
            trait=Trait.NO_COORDINATORS,
            says="Kafka serves them only with as many brokers as its internal topics have replicas",
            source=f"{_KAFKA}#brokerconfigs_offsets.topic.replication.factor",
            advice=(
                "to test them, lower `offsets.topic.replication.factor` and `transaction.state.log.replication.factor`"
            ),
        ),
        in_memory(),
    ),
)

REDPANDA = Product(
    name="Redpanda",
    is_run=False,
    defaults={"write.caching": "off", SYNCS: FOR_EACH_WRITE},
    rows=(
        Row(
            id="synced",
            when={"acks": "all"},
            keeps=CRASHES,
            says="with `acks=all`, a majority syncs each write",
            source=f"{_REDPANDA}/develop/produce-data/configure-producers/",
        ),
        Row(
            id="write-caching",
            when={"write.caching": "on"},
            loses=("kill",),
            damages=POWER,
            says="with write caching, which development mode turns on, a write is acknowledged while it is in memory",
            source=f"{_REDPANDA}/reference/rpk/rpk-redpanda/rpk-redpanda-mode/",
        ),
        Row(
            id="bypassed-fsync",
            when={SYNCS: NEVER},
            damages=POWER,
            says="development mode bypasses `fsync`",
            source=f"{_REDPANDA}/reference/rpk/rpk-redpanda/rpk-redpanda-mode/",
            excuse="`--unsafe-bypass-fsync` or development mode",
        ),
        _leader_only(f"{_REDPANDA}/develop/produce-data/configure-producers/"),
        in_memory(),
    ),
)
