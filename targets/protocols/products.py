"""The tables of what each database promises, according to its vendor.

The tables of SQL databases are in `sql_products`, and `promise_rows` defines their form. docs/database-promises.md is
made from the tables.
"""

from splitbrain.targets.protocols import sql_products
from splitbrain.targets.protocols.promise_rows import (
    ANY_FAULT,
    CRASHES,
    FEWER_THAN_WRITES,
    FOR_EACH_WRITE,
    NEVER,
    POWER,
    PRODUCT,
    REPLICATION,
    SYNCS,
    UNREPORTED,
    VERSION,
    AtLeast,
    Below,
    Facts,
    Not,
    Product,
    Row,
    Trait,
    in_memory,
)

# The promises of Apache Kafka and Redpanda. `acks` and `sync` are options of the clients.

_KAFKA = "https://kafka.apache.org/documentation/"
_REDPANDA = "https://docs.redpanda.com/current"

FLUSH_MESSAGES = "log.flush.interval.messages"

KAFKA_BROKERS = "brokers for internal topics"
TOO_FEW, ENOUGH = "too few", "enough"


def _leader_only(source: str) -> Row:
    return Row(
        id="leader-only",
        when={"acks": "1"},
        loses=ANY_FAULT,
        says="a new leader may lack a record that only the old one has acknowledged",
        source=source,
        remedy="set `acks: all`",
        advice="to allow no loss, set `acks: all`",
    )


KAFKA = Product(
    name="Kafka",
    defaults={FLUSH_MESSAGES: "9223372036854775807", KAFKA_BROKERS: ENOUGH},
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
            remedy="set the topic's `flush.messages = 1`",
            advice="to allow no loss, set the client's option `sync: always`",
        ),
        _leader_only(f"{_KAFKA}#producerconfigs_acks"),
        Row(
            id="too-few-brokers",
            when={KAFKA_BROKERS: TOO_FEW},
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
            remedy="turn write caching off",
        ),
        Row(
            id="bypassed-fsync",
            when={SYNCS: NEVER},
            damages=POWER,
            says="development mode bypasses `fsync`",
            source=f"{_REDPANDA}/reference/rpk/rpk-redpanda/rpk-redpanda-mode/",
            remedy="use production mode, without `--unsafe-bypass-fsync`",
            excuse="`--unsafe-bypass-fsync` or development mode",
        ),
        _leader_only(f"{_REDPANDA}/develop/produce-data/configure-producers/"),
        in_memory(),
    ),
)


# The promises of MongoDB. `write_concern` and `j` are those of the clients.

_MONGODB_MANUAL = "https://www.mongodb.com/docs/manual"

MONGODB_JOURNAL = "storage.journal.enabled"
MAJORITY_JOURNAL = "writeConcernMajorityJournalDefault"

_MAJORITY_ADVICE = "to allow no loss, set `write_concern: majority`"

MONGODB = Product(
    name="MongoDB",
    defaults={MONGODB_JOURNAL: "on", MAJORITY_JOURNAL: "on"},
    rows=(
        Row(
            id="majority",
            when={"write_concern": "majority"},
            keeps=CRASHES,
            says="a majority write is acknowledged once it is in the journal of a majority",
            source=f"{_MONGODB_MANUAL}/reference/write-concern/",
        ),
        Row(
            id="journaled",
            when={REPLICATION: "none", "j": "on"},
            keeps=CRASHES,
            says="a write with `j: true` is acknowledged once it is in the journal",
            source=f"{_MONGODB_MANUAL}/reference/write-concern/",
        ),
        Row(
            id="unjournaled",
            when={REPLICATION: "none", "write_concern": Not("majority"), "j": "off"},
            loses=CRASHES,
            says="a standalone server acknowledges such a write while it is only in memory",
            source=f"{_MONGODB_MANUAL}/reference/write-concern/",
            remedy="use the write concern `majority`",
            advice=_MAJORITY_ADVICE,
        ),
        Row(
            id="rollback",
            when={REPLICATION: Not("none"), "write_concern": Not("majority")},
            loses=ANY_FAULT,
            says="MongoDB may roll back a write whose write concern is not `majority`",
            source=f"{_MONGODB_MANUAL}/core/replica-set-rollbacks/",
            remedy="use the write concern `majority`",
            advice=_MAJORITY_ADVICE,
        ),
        Row(
            id="majority-in-memory",
            when={REPLICATION: Not("none"), MAJORITY_JOURNAL: "off", "j": "off"},
            loses=CRASHES,
            says="a majority write is acknowledged before it is in any journal",
            source=f"{_MONGODB_MANUAL}/reference/write-concern/",
            remedy="set `writeConcernMajorityJournalDefault: true`",
            advice="to allow no loss, set the client's option `journal: true`",
        ),
        Row(
            id="no-journal",
            when={MONGODB_JOURNAL: "off"},
            loses=CRASHES,
            says="without a journal, MongoDB returns to its last checkpoint",
            source=f"{_MONGODB_MANUAL}/core/journaling/",
            remedy="set `storage.journal.enabled: true`",
        ),
        in_memory(f"{_MONGODB_MANUAL}/core/inmemory/"),
    ),
)


# The promises of a single server of Redis or Valkey. With replicas, any fault may lose writes.


def _product(name: str, persistence: str) -> Product:
    return Product(
        name=name,
        defaults={"appendonly": "no", "appendfsync": "everysec"},
        rows=(
            Row(
                id="always",
                when={"appendonly": "yes", "appendfsync": "always"},
                keeps=("kill",),
                says="the server syncs its append-only file before it replies",
                source=persistence,
            ),
            Row(
                id="snapshots-only",
                when={"appendonly": "no"},
                loses=CRASHES,
                says="without an append-only file, the server returns to its last snapshot",
                source=persistence,
                remedy="set `appendonly yes` and `appendfsync always`",
                advice="to allow no loss, set `appendonly yes` and `appendfsync always`",
            ),
            Row(
                id="periodic-sync",
                when={"appendonly": "yes", "appendfsync": Not("always")},
                loses=CRASHES,
                says="the server replies before it syncs, and may reply before it writes",
                source=persistence,
                remedy="set `appendfsync always`",
                advice="to allow no loss, set `appendfsync always`",
            ),
            Row(
                id="observed-always",
                when={"appendonly": UNREPORTED, SYNCS: FOR_EACH_WRITE},
                keeps=("kill",),
                says="a server that refuses `CONFIG GET` syncs each write only with `appendfsync always`",
                source=persistence,
            ),
            Row(
                id="observed-otherwise",
                when={"appendonly": UNREPORTED, SYNCS: (FEWER_THAN_WRITES, NEVER)},
                loses=CRASHES,
                says="the server refuses `CONFIG GET`, and does not sync each write",
                source=persistence,
                remedy="set `appendonly yes` and `appendfsync always`",
            ),
            Row(
                id="damaged-file",
                damages=POWER,
                says="the server refuses to start if its append-only file is damaged before the end",
                source=persistence,
                advice="to test them, add `--expect set-full`",
            ),
            in_memory(recovers=True),
        ),
    )


REDIS = _product("Redis", "https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/")
VALKEY = _product("Valkey", "https://valkey.io/topics/persistence/")


# The promises of RabbitMQ and LavinMQ. `queues` is the type of the clients' queues.

RABBITMQ = Product(
    name="RabbitMQ",
    rows=(
        Row(
            id="quorum-queues",
            when={"queues": "quorum"},
            keeps=CRASHES,
            says="a confirmed message is kept unless a majority of its queue's nodes is lost for good",
            source="https://www.rabbitmq.com/docs/quorum-queues#data-safety",
        ),
        Row(
            id="classic-queues",
            when={"queues": "classic"},
            keeps=("kill",),
            damages=POWER,
            says="a classic queue confirms a message before it syncs it",
            source="https://www.rabbitmq.com/blog/2025/01/17/how-are-the-messages-stored",
            remedy="use quorum queues",
            unshown="the release that Debian ships still syncs a classic queue before it confirms",
        ),
        in_memory(),
    ),
)

_LAVINMQ_CHANGELOG = "https://github.com/cloudamqp/lavinmq/blob/main/CHANGELOG.md"
_LAVINMQ_PERSISTER = "https://github.com/cloudamqp/lavinmq/blob/v2.9.0/src/lavinmq/persister.cr"
"""The changelog says that a leader with followers does not sync, but its code always does."""

LAVINMQ = Product(
    name="LavinMQ",
    is_run=False,
    defaults={VERSION: "2.9.0", SYNCS: FOR_EACH_WRITE},
    rows=(
        Row(
            id="synced",
            when={VERSION: AtLeast("2.9")},
            keeps=CRASHES,
            says="LavinMQ confirms a message only after it has synced it, even if it has followers",
            source=_LAVINMQ_PERSISTER,
        ),
        Row(
            id="before-2.9",
            when={VERSION: Below("2.9")},
            keeps=("kill",),
            damages=POWER,
            says="before 2.9.0, LavinMQ confirms a message before it syncs it",
            source=_LAVINMQ_CHANGELOG,
            remedy="upgrade to 2.9.0",
        ),
        Row(
            id="no-sync",
            when={VERSION: AtLeast("2.9"), SYNCS: NEVER},
            damages=POWER,
            says="LavinMQ does not sync with `--no-sync`",
            source=_LAVINMQ_PERSISTER,
            remedy="remove `--no-sync`",
            excuse="`--no-sync`",
        ),
        in_memory(),
    ),
)


# The promises of NATS JetStream. The monitoring port reports `sync_interval: always` as `sync_always`.

_JETSTREAM = "https://docs.nats.io/nats-concepts/jetstream"

SYNC_ALWAYS = "sync_always"

_NATS_ADVICE = "to test them, set `sync_interval: always`, which needs NATS 2.10"

NATS = Product(
    name="NATS",
    defaults={SYNC_ALWAYS: "off"},
    rows=(
        Row(
            id="written",
            keeps=("kill",),
            says="a message is acknowledged once a majority has handed it to the operating system",
            source=_JETSTREAM,
        ),
        Row(
            id="sync-always",
            when={SYNC_ALWAYS: "on"},
            keeps=POWER,
            says="with `sync_interval: always`, a server syncs each message before it is acknowledged",
            source=_JETSTREAM,
        ),
        Row(
            id="periodic-sync",
            when={SYNC_ALWAYS: "off"},
            damages=POWER,
            says="NATS syncs its messages and its streams only at intervals, by default of two minutes",
            source=_JETSTREAM,
            remedy="set `sync_interval: always`, which needs NATS 2.10",
            advice=_NATS_ADVICE,
        ),
        Row(
            id="observed-always",
            when={SYNC_ALWAYS: UNREPORTED, SYNCS: FOR_EACH_WRITE},
            keeps=POWER,
            says="a server without a monitoring port syncs each message only with `sync_interval: always`",
            source=_JETSTREAM,
        ),
        Row(
            id="observed-otherwise",
            when={SYNC_ALWAYS: UNREPORTED, SYNCS: (FEWER_THAN_WRITES, NEVER)},
            damages=POWER,
            says="NATS does not sync each message, as is its default",
            source=_JETSTREAM,
            remedy="set `sync_interval: always`",
            advice="if `sync_interval: always` is set, open the monitoring port so that the server can say so",
        ),
        in_memory(),
    ),
)


# The promises of ZooKeeper, which does not report `forceSync`, and of ClickHouse Keeper.

_ZOOKEEPER_GUIDES = "https://zookeeper.apache.org/doc/current"

ZOOKEEPER = Product(
    name="ZooKeeper",
    defaults={SYNCS: FOR_EACH_WRITE},
    rows=(
        Row(
            id="durable",
            keeps=CRASHES,
            says="an update that has been applied persists until a client overwrites it",
            source=f"{_ZOOKEEPER_GUIDES}/zookeeperProgrammers.html#ch_zkGuarantees",
        ),
        Row(
            id="no-force-sync",
            when={SYNCS: NEVER},
            damages=POWER,
            says="with `forceSync=no`, ZooKeeper does not sync its transaction log",
            source=f"{_ZOOKEEPER_GUIDES}/zookeeperAdmin.html#Unsafe+Options",
            remedy="remove `forceSync=no`",
            excuse="`forceSync=no`",
        ),
        in_memory(),
    ),
)

_KEEPER = "https://clickhouse.com/docs/guides/oss/deployment-and-scaling/keeper"

CLICKHOUSE_KEEPER = Product(
    name="ClickHouse Keeper",
    is_run=False,
    defaults={"force_sync": "on"},
    rows=(
        Row(
            id="force-sync",
            when={"force_sync": "on"},
            keeps=CRASHES,
            says="the server syncs each write to its log",
            source=_KEEPER,
        ),
        Row(
            id="no-force-sync",
            when={"force_sync": "off"},
            keeps=("kill",),
            damages=POWER,
            says="the server does not sync its log",
            source=_KEEPER,
            remedy="set `force_sync` to true",
        ),
        in_memory(),
    ),
)


# The promises of etcd. It does not report `--unsafe-no-fsync`, which suppresses every sync.

ETCD = Product(
    name="etcd",
    defaults={SYNCS: FOR_EACH_WRITE},
    rows=(
        Row(
            id="durable",
            keeps=CRASHES,
            says="every completed operation is durable",
            source="https://etcd.io/docs/v3.6/learning/api_guarantees/",
        ),
        Row(
            id="no-fsync",
            when={SYNCS: NEVER},
            damages=("power", "disk"),
            says="`--unsafe-no-fsync` disables `fsync`, also for the database file, and will cause data loss",
            source="https://etcd.io/docs/v3.6/op-guide/configuration/",
            remedy="remove `--unsafe-no-fsync`",
            excuse="`--unsafe-no-fsync`",
        ),
        in_memory(),
    ),
)


PRODUCTS = (
    sql_products.POSTGRESQL,
    sql_products.COCKROACHDB,
    sql_products.YUGABYTEDB,
    sql_products.MYSQL,
    sql_products.MARIADB,
    sql_products.TIDB,
    REDIS,
    VALKEY,
    MONGODB,
    KAFKA,
    REDPANDA,
    NATS,
    RABBITMQ,
    LAVINMQ,
    ETCD,
    ZOOKEEPER,
    CLICKHOUSE_KEEPER,
)

UNKNOWN = Product(name="", rows=(in_memory(),))
"""Any other product. It promises nothing under crashes."""

_BY_NAME = {product.name: product for product in PRODUCTS}


def product_of(facts: Facts) -> Product:
    return _BY_NAME.get(facts.get(PRODUCT, ""), UNKNOWN)
