"""The tables of what each SQL database promises, according to its vendor. `products` lists all tables."""

from splitbrain.targets.protocols.promise_rows import (
    CRASHES,
    DETACHING,
    NO_PROXY,
    POWER,
    PROXY,
    REPLICATION,
    TAKEN_FOR_SYNCHRONOUS,
    VERSION,
    Below,
    Condition,
    Not,
    Product,
    Row,
    Trait,
    in_memory,
)

# The promises of MySQL, of MariaDB with or without Galera, and of TiDB.

INNODB_FLUSH = "innodb_flush_log_at_trx_commit"
INNODB_SNAPSHOTS = "innodb_snapshot_isolation"
REDO_LOG = "innodb_redo_log_enabled"
GROUP_CONSISTENCY = "group_replication_consistency"

_PATIENT_MS = "3600000"
"""A source stops waiting for its replicas after a timeout, by default of 10 s. No fault lasts as long as this one."""

_AT_MOST_READ_COMMITTED = {"serializable": "read-committed", "repeatable-read": "read-committed"}

_INNODB_DEFAULTS = {
    "default_storage_engine": "innodb",
    INNODB_FLUSH: "1",
    "innodb_doublewrite": "on",
    "innodb_flush_method": "fsync",
    "rpl_semi_sync_master_enabled": "off",
    REPLICATION: "none",
}

_TRANSACTIONS = "storage/innobase/trx/trx0trx.cc"
"""Only a comment in this file says that a commit is visible before it is durable. The manuals do not."""


def _innodb(
    *, syncing: tuple[str, ...], is_swept: bool, variables: str, isolation: str, semisynchronous: str, code: str
) -> tuple[Row, ...]:
    """Returns the rows that MySQL and MariaDB share.

    `syncing` has the values of `INNODB_FLUSH` that sync each commit. `is_swept` says whether a crash sweep has shown
    that the server restarts with the other values. The remaining arguments are the vendor's pages.
    """
    damages = () if is_swept else POWER
    return (
        Row(
            id="durable",
            when={"default_storage_engine": "innodb", INNODB_FLUSH: syncing},
            keeps=CRASHES,
            says="InnoDB syncs its log at each commit",
            source=variables,
        ),
        Row(
            id="log-synced-each-second",
            when={"default_storage_engine": "innodb", INNODB_FLUSH: "2"},
            keeps=("kill",),
            loses=POWER,
            damages=damages,
            says="InnoDB writes its log at each commit, but syncs it only once a second",
            source=variables,
            remedy="set `innodb_flush_log_at_trx_commit = 1`",
        ),
        Row(
            id="log-written-each-second",
            when={INNODB_FLUSH: "0"},
            loses=CRASHES,
            damages=damages,
            says="InnoDB writes its log only once a second",
            source=variables,
            remedy="set `innodb_flush_log_at_trx_commit = 1`",
        ),
        Row(
            id="no-doublewrite",
            when={"innodb_doublewrite": ("off", "false", "detect_only")},
            damages=POWER,
            says="a page that was written only in part cannot be repaired",
            source=variables,
            remedy="set `innodb_doublewrite = ON`",
        ),
        Row(
            id="commit-visible-before-sync",
            when={"log_bin": "off"},
            trait=Trait.SHOWS_UNSYNCED,
            says="without a binary log, InnoDB shows a commit to readers before it is durable",
            source=code,
            remedy="turn on the binary log, with `sync_binlog = 1`",
        ),
        Row(
            id="repeatable-read",
            isolation={"repeatable-read": "read-committed"},
            says="a write applies to the latest version of a row, and not to the version in the snapshot",
            source=isolation,
            remedy="use `serializable`",
        ),
        Row(
            id="semisynchronous-timeout",
            when={"rpl_semi_sync_master_enabled": "on", "rpl_semi_sync_master_timeout": Below(_PATIENT_MS)},
            trait=Trait.UNRELIABLE_STANDBYS,
            says="the source stops waiting for its replicas after the timeout",
            source=semisynchronous,
            remedy="raise `rpl_semi_sync_master_timeout` to an hour or more",
        ),
        Row(
            id="semisynchronous-without-replicas",
            when={"rpl_semi_sync_master_enabled": "on", "rpl_semi_sync_master_wait_no_slave": "off"},
            trait=Trait.UNRELIABLE_STANDBYS,
            says="the source stops waiting as soon as its replicas have disconnected",
            source=semisynchronous,
            remedy="set `rpl_semi_sync_master_wait_no_slave = ON`",
        ),
        Row(
            id="semisynchronous-after-commit",
            when={
                REPLICATION: TAKEN_FOR_SYNCHRONOUS,
                "rpl_semi_sync_master_enabled": "on",
                "rpl_semi_sync_master_wait_point": "after_commit",
            },
            trait=Trait.SHOWS_UNCONFIRMED,
            says="readers see a commit before a replica has it, and a failover may then undo it",
            source=semisynchronous,
            remedy="set the wait point to `AFTER_SYNC`",
            advice="to test the requested level, set the wait point to `AFTER_SYNC`",
        ),
        in_memory(),
    )


_MYSQL = "https://dev.mysql.com/doc/refman/8.4/en"
_MYSQL_VARIABLES = f"{_MYSQL}/innodb-parameters.html"

MYSQL = Product(
    name="MySQL",
    defaults={
        **_INNODB_DEFAULTS,
        "log_bin": "on",
        "sync_binlog": "1",
        "auto_position": "none",
        REDO_LOG: "on",
        GROUP_CONSISTENCY: "",
    },
    rows=(
        *_innodb(
            is_swept=False,
            syncing=("1",),
            variables=_MYSQL_VARIABLES,
            isolation=f"{_MYSQL}/innodb-consistent-read.html",
            semisynchronous=f"{_MYSQL}/replication-options-source.html",
            code=f"https://github.com/mysql/mysql-server/blob/trunk/{_TRANSACTIONS}",
        ),
        Row(
            id="no-sync",
            when={"innodb_flush_method": ("nosync", "littlesync")},
            damages=POWER,
            says="this method omits syncs, and is meant only for tests of performance",
            source=_MYSQL_VARIABLES,
            remedy="set `innodb_flush_method = fsync`",
        ),
        Row(
            id="no-redo-log",
            when={REDO_LOG: "off"},
            damages=CRASHES,
            says="a server that stops unexpectedly without its redo log refuses to start again",
            source=f"{_MYSQL}/innodb-redo-log.html#innodb-disable-redo-logging",
            remedy="run `ALTER INSTANCE ENABLE INNODB REDO_LOG`",
            advice="to test crashes, run `ALTER INSTANCE ENABLE INNODB REDO_LOG`",
            unshown="only the documented answer is tested",
        ),
        Row(
            id="unsynced-binary-log",
            when={"log_bin": "on", "sync_binlog": Not("1")},
            damages=POWER,
            says="recovery rolls back the commits that the binary log has lost",
            source=f"{_MYSQL}/replication-options-binary-log.html#sysvar_sync_binlog",
            remedy="set `sync_binlog = 1`",
        ),
        Row(
            id="replica-position-in-a-file",
            when={"auto_position": "0", "relay_log_info_repository": "file"},
            trait=Trait.FRAGILE_REPLICA,
            says="a replica that keeps its position in a file may apply a commit again after a crash",
            source="https://dev.mysql.com/doc/refman/8.0/en/replication-solutions-unexpected-replica-halt.html",
            unshown="release 8.3 has removed the setting",
        ),
        Row(
            id="replica-without-recovery",
            when={"auto_position": "0", "gtid_mode": Not("on"), "relay_log_recovery": "off"},
            trait=Trait.FRAGILE_REPLICA,
            says="a replica without GTIDs is crash-safe only if it discards its relay log at the start",
            source=f"{_MYSQL}/replication-options-replica.html#sysvar_relay_log_recovery",
            advice="to test that, set `relay_log_recovery = ON`, or use GTIDs",
            unshown="in tests of 9.6, kills did no harm, and a power loss stopped replication with either value",
        ),
        Row(
            id="several-primaries",
            when={REPLICATION: "certified"},
            isolation=_AT_MOST_READ_COMMITTED,
            says="a group with several primaries ignores gap locks, and its manual recommends read committed",
            source=f"{_MYSQL}/group-replication-limitations.html",
            remedy="use a single primary",
        ),
        Row(
            id="primary-with-a-backlog",
            when={REPLICATION: TAKEN_FOR_SYNCHRONOUS, GROUP_CONSISTENCY: "eventual"},
            trait=Trait.SERVES_DESPITE_BACKLOG,
            says="a new primary runs transactions while it still applies those of its predecessor",
            source=f"{_MYSQL}/group-replication-understanding-consistency-guarantees.html",
            remedy="set `group_replication_consistency = BEFORE_ON_PRIMARY_FAILOVER`",
            advice=f"to test the requested level, set `{GROUP_CONSISTENCY} = BEFORE_ON_PRIMARY_FAILOVER`",
            unshown="only the documented answer is tested",
        ),
    ),
)

_MARIADB = "https://mariadb.com/docs/server"
_MARIADB_INNODB = f"{_MARIADB}/server-usage/storage-engines/innodb"
_MARIADB_VARIABLES = f"{_MARIADB_INNODB}/innodb-system-variables"
_MARIADB_GROUP_COMMIT = f"{_MARIADB_INNODB}/binary-log-group-commit-and-innodb-flushing-performance"
_MARIADB_SEMISYNCHRONOUS = f"{_MARIADB}/ha-and-performance/standard-replication/semisynchronous-replication"
_MARIADB_CODE = f"https://github.com/MariaDB/server/blob/main/{_TRANSACTIONS}"

_CONFIRMING_REPLICA: dict[str, Condition] = {REPLICATION: TAKEN_FOR_SYNCHRONOUS, "rpl_semi_sync_slave_enabled": "on"}

MARIADB = Product(
    name="MariaDB",
    defaults={
        **_INNODB_DEFAULTS,
        "log_bin": "off",
        "sync_binlog": "0",
        "binlog_storage_engine": "",
        INNODB_SNAPSHOTS: "off",
        "using_gtid": "none",
        "rpl_semi_sync_slave_enabled": "off",
    },
    rows=(
        *_innodb(
            is_swept=True,
            syncing=("1", "3"),
            variables=_MARIADB_VARIABLES,
            isolation=f"{_MARIADB}/reference/sql-statements/transactions/set-transaction",
            semisynchronous=_MARIADB_SEMISYNCHRONOUS,
            code=_MARIADB_CODE,
        ),
        Row(
            id="no-sync",
            when={VERSION: Below("11"), "innodb_flush_method": ("nosync", "littlesync", "o_direct_no_fsync")},
            damages=POWER,
            says="before 11.0, this method omits syncs",
            source=f"{_MARIADB_VARIABLES}#innodb_flush_method",
            remedy="set `innodb_flush_method = fsync`",
        ),
        Row(
            id="unsynced-data-files",
            when={"innodb_doublewrite": "fast"},
            damages=POWER,
            says="InnoDB does not sync its data files, which is safe only on some file systems",
            source=f"{_MARIADB_VARIABLES}#innodb_doublewrite",
            remedy="set `innodb_doublewrite = ON`",
            unshown="MariaDB 10.11, which the tests run, lacks this value",
        ),
        Row(
            id="unsynced-binary-log",
            when={"log_bin": "on", "sync_binlog": Not("1"), INNODB_FLUSH: "1", "binlog_storage_engine": Not("innodb")},
            loses=POWER,
            says="InnoDB relies on the binary log to recover a commit, and that log is not synced at each commit",
            source=_MARIADB_GROUP_COMMIT,
            remedy="set `sync_binlog = 1`",
        ),
        Row(
            id="commit-synced-last",
            when={"log_bin": "on", "sync_binlog": Not("1"), INNODB_FLUSH: "3"},
            trait=Trait.SHOWS_UNSYNCED,
            says="only InnoDB's last sync makes a commit durable, and readers see the commit before that",
            source=_MARIADB_CODE,
            remedy="set `sync_binlog = 1`",
            unshown="power losses during slow syncs have undone no commit that was read, so the row may be too lenient",
        ),
        Row(
            id="snapshot-isolation",
            when={INNODB_SNAPSHOTS: "on"},
            isolation={"repeatable-read": "snapshot-isolation"},
            says="a transaction cannot write a row that has changed since its snapshot",
            source=f"{_MARIADB_VARIABLES}#innodb_snapshot_isolation",
            remedy="use `serializable`",
        ),
        Row(
            id="replica-without-gtids",
            when={"using_gtid": "no"},
            trait=Trait.FRAGILE_REPLICA,
            says="a replica without GTIDs keeps its position in a file, and may apply a commit again after a crash",
            source=f"{_MARIADB}/ha-and-performance/standard-replication/gtid",
            advice="to test that, set `MASTER_USE_GTID = slave_pos`",
        ),
        Row(
            id="unsynced-relay-log",
            when={**_CONFIRMING_REPLICA, "sync_relay_log": Not("1")},
            damages=POWER,
            says="a replica confirms a commit before it syncs its relay log, and may then replace the source",
            source=_MARIADB_SEMISYNCHRONOUS,
            remedy="set `sync_relay_log = 1`",
        ),
        Row(
            id="relay-log-recovery",
            when={**_CONFIRMING_REPLICA, "relay_log_recovery": "on"},
            loses=CRASHES,
            says="a replica that restarts discards the commits that it has confirmed but not applied",
            source=_MARIADB_SEMISYNCHRONOUS,
            remedy="set `relay_log_recovery = OFF`",
        ),
        Row(
            id="relay-log-with-gtids",
            when={**_CONFIRMING_REPLICA, "using_gtid": ("slave_pos", "current_pos")},
            loses=CRASHES,
            says="a replica with GTIDs that restarts discards the commits that it has confirmed but not applied",
            source=_MARIADB_SEMISYNCHRONOUS,
        ),
        Row(
            id="galera",
            when={REPLICATION: "certified"},
            isolation=_AT_MOST_READ_COMMITTED,
            says="Galera may lose an update if a transaction has read the row without a lock",
            source="https://mariadb.com/docs/galera-cluster/reference/mariadb-galera-cluster-known-limitations",
            remedy="read with `SELECT ... FOR UPDATE`",
            unshown="`bugs/galera-lost-updates.yaml` shows it instead, on the bundled target `galera`",
        ),
    ),
)

_TIDB = "https://docs.pingcap.com/tidb/stable"

TIDB = Product(
    name="TiDB",
    is_run=False,
    defaults={"store": "tikv", "tidb_txn_mode": "pessimistic", "tidb_disable_txn_auto_retry": "on"},
    rows=(
        Row(
            id="consensus",
            when={"store": "tikv"},
            keeps=CRASHES,
            says="TiKV commits a write once a majority of its replicas has logged it",
            source=f"{_TIDB}/tidb-storage",
        ),
        Row(
            id="percolator",
            trait=Trait.CONSENSUS,
            isolation=_AT_MOST_READ_COMMITTED,
            says="a write of a pessimistic transaction applies to the latest version of a row, as in InnoDB",
            source=f"{_TIDB}/pessimistic-transaction",
        ),
        Row(
            id="optimistic",
            when={"tidb_txn_mode": ("optimistic", ""), "tidb_disable_txn_auto_retry": Not("off")},
            isolation={"serializable": "snapshot-isolation", "repeatable-read": "snapshot-isolation"},
            says="optimistic transactions have snapshot isolation, unless they are retried automatically",
            source=f"{_TIDB}/transaction-isolation-levels",
        ),
    ),
)


# The promises of PostgreSQL, also under Patroni, and of CockroachDB and YugabyteDB.

_POSTGRESQL_MANUAL = "https://www.postgresql.org/docs/current"

POSTGRESQL = Product(
    name="PostgreSQL",
    defaults={
        "fsync": "on",
        "full_page_writes": "on",
        "synchronous_commit": "on",
        "manager": "none",
        PROXY: NO_PROXY,
        REPLICATION: "none",
    },
    rows=(
        Row(
            id="durable",
            when={"fsync": "on", "synchronous_commit": Not("off")},
            keeps=CRASHES,
            says="a commit is acknowledged once its log record is on the disk",
            source=f"{_POSTGRESQL_MANUAL}/wal-reliability.html",
        ),
        Row(
            id="asynchronous-commit",
            when={"synchronous_commit": "off"},
            loses=CRASHES,
            says="a commit is acknowledged before its log record is written",
            source=f"{_POSTGRESQL_MANUAL}/wal-async-commit.html",
            remedy="set `synchronous_commit = on`",
        ),
        Row(
            id="no-fsync",
            when={"fsync": "off"},
            keeps=("kill",),
            damages=POWER,
            says="without syncs, a crash of the operating system may corrupt the database",
            source=f"{_POSTGRESQL_MANUAL}/non-durability.html",
            remedy="set `fsync = on`",
        ),
        Row(
            id="no-full-page-writes",
            when={"full_page_writes": "off"},
            damages=POWER,
            says="a page that was written only in part cannot be repaired",
            source=f"{_POSTGRESQL_MANUAL}/runtime-config-wal.html#GUC-FULL-PAGE-WRITES",
            remedy="set `full_page_writes = on`",
        ),
        Row(
            id="remote-write",
            when={"synchronous_commit": "remote_write", REPLICATION: TAKEN_FOR_SYNCHRONOUS},
            loses=POWER,
            says="a standby confirms a commit before it syncs it, and may then replace the primary",
            source=f"{_POSTGRESQL_MANUAL}/runtime-config-wal.html#GUC-SYNCHRONOUS-COMMIT",
            remedy="set `synchronous_commit = on`",
        ),
        Row(
            id="detaching-proxy",
            when={PROXY: DETACHING},
            damages=CRASHES,
            says="Pgpool-II never attaches a failed server again by itself, so a few crashes can leave it with none",
            source="https://www.pgpool.net/docs/latest/en/html/runtime-config-failover.html",
        ),
        Row(
            id="patroni-without-synchronous-mode",
            when={"manager": "patroni", "synchronous_mode": "off"},
            trait=Trait.UNRELIABLE_STANDBYS,
            says="Patroni may promote a standby that lacks commits, whatever `synchronous_standby_names` says",
            source="https://patroni.readthedocs.io/en/latest/replication_modes.html",
            remedy="set Patroni's `synchronous_mode: true`",
        ),
        Row(
            id="repeatable-read",
            isolation={"repeatable-read": "snapshot-isolation"},
            says="repeatable read is implemented as snapshot isolation",
            source=f"{_POSTGRESQL_MANUAL}/transaction-iso.html",
            remedy="use `serializable`",
        ),
        in_memory(),
    ),
)

_SEVERAL_NODES = {REPLICATION: Not("none")}

_COCKROACH = "https://www.cockroachlabs.com/docs/stable"

RAFT_LOG_UNSYNCED = "kv.raft_log.synchronization.unsafe.disabled"

COCKROACHDB = Product(
    name="CockroachDB",
    is_run=False,
    defaults={RAFT_LOG_UNSYNCED: "off", REPLICATION: "none"},
    rows=(
        Row(
            id="consensus",
            keeps=CRASHES,
            trait=Trait.CONSENSUS,
            says="a write commits once a majority of its replicas has it on disk",
            source=f"{_COCKROACH}/architecture/replication-layer",
        ),
        Row(
            id="clock-offset",
            when=_SEVERAL_NODES,
            damages=("clock",),
            says="a node shuts down if its clock is too far from those of the others",
            source=f"{_COCKROACH}/operational-faqs",
        ),
        Row(
            id="unsynced-raft-log",
            when={RAFT_LOG_UNSYNCED: "on"},
            damages=CRASHES,
            says="the Raft log is neither synced nor handed to the operating system, which risks corruption",
            source="https://github.com/cockroachdb/cockroach/blob/master/pkg/kv/kvserver/logstore/logstore.go",
            remedy="turn off `kv.raft_log.synchronization.unsafe.disabled`",
        ),
        Row(
            id="repeatable-read",
            isolation={"repeatable-read": "snapshot-isolation"},
            says="a level that is not enabled is upgraded, at most to serializable, which includes snapshot isolation",
            source=f"{_COCKROACH}/transactions#isolation-level-upgrades",
            remedy="use `serializable`",
        ),
        in_memory(f"{_COCKROACH}/cockroach-start#store"),
    ),
)

_YUGABYTE = "https://docs.yugabyte.com/stable"

YUGABYTEDB = Product(
    name="YugabyteDB",
    is_run=False,
    defaults={"durable_wal_write": "off", REPLICATION: "none"},
    rows=(
        Row(
            id="consensus",
            keeps=CRASHES,
            trait=Trait.CONSENSUS,
            says="a write commits once a majority of its tablet's replicas has logged it",
            source=f"{_YUGABYTE}/architecture/docdb-replication/replication/",
        ),
        Row(
            id="clock-skew",
            when=_SEVERAL_NODES,
            damages=("clock",),
            says="a server shuts down if it detects more skew than `max_clock_skew_usec`",
            source=f"{_YUGABYTE}/deploy/manual-deployment/system-config/",
        ),
        Row(
            id="periodic-wal-sync",
            when={"durable_wal_write": "off"},
            damages=POWER,
            says="a tablet server syncs its log only at intervals",
            source=f"{_YUGABYTE}/reference/configuration/yb-tserver/#durable-wal-write",
            remedy="set `--durable_wal_write=true`",
        ),
        Row(
            id="repeatable-read",
            isolation={"repeatable-read": "snapshot-isolation"},
            says="repeatable read is snapshot isolation",
            source=f"{_YUGABYTE}/architecture/transactions/isolation-levels/",
            remedy="use `serializable`",
        ),
        in_memory(),
    ),
)
