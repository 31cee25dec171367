"""The protocol `postgresql`: its options, its dialects and error codes, and what the servers report."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.target import Position
from splitbrain.targets.postgresql.wire import USER, PostgresSession
from splitbrain.targets.protocols.access import first_of
from splitbrain.targets.protocols.facts import SelfReport, switch, value_at
from splitbrain.targets.protocols.promise_rows import DETACHING, PROXY, Facts
from splitbrain.targets.protocols.sql_products import COCKROACHDB, POSTGRESQL, RAFT_LOG_UNSYNCED, YUGABYTEDB
from splitbrain.targets.sql.protocol import SqlProtocol
from splitbrain.targets.sql.session import Ask, Autocommit, Begin, Errors, Flavor, Monitor, Report, WriterTest
from splitbrain.targets.sql.settings import is_bitnami_replica, login_from_url, login_from_variables

# Asks a PostgreSQL server about its replication.

_RECEIVED = (
    "SELECT greatest(received, pg_last_wal_replay_lsn()) - '0/0' FROM pg_last_wal_receive_lsn() AS received "
    "WHERE received IS NOT NULL AND pg_is_in_recovery()"
)
"""A restarted standby knows nothing until it has replayed its own log, and then counts from the start of a segment."""


async def replication_report(ask: Ask) -> Report:
    names = await value_of(ask, "SHOW synchronous_standby_names")
    waits = bool(names) and await value_of(ask, "SHOW synchronous_commit") not in ("off", "local")
    return Report(
        standbys=await _count(ask, "pg_stat_replication"),
        waits_for_standby=None if names is None else waits,
        subscribes=bool(await _count(ask, "pg_subscription")),
    )


async def position(ask: Ask) -> Position | None:
    """A promotion replays all that the standby has received, even if the replay is paused or delayed."""
    received = await value_of(ask, _RECEIVED)
    return Position(int(received)) if received and received.isdecimal() else None


async def _count(ask: Ask, table: str) -> int | None:
    value = await value_of(ask, f"SELECT count(*) FROM {table}")
    return int(value) if value and value.isdecimal() else None


async def value_of(ask: Ask, query: str) -> str | None:
    answer = await ask(query)
    return answer.rows[0][0] if answer and answer.rows and answer.rows[0] else None


# Asks a server of PostgreSQL's protocol which product it is, and for the settings on which its promises depend.

_PATRONI_PORT, _TABLET_SERVER_PORT = 8008, 9000

_POSTGRESQL_BANNER = re.compile(r"PostgreSQL ([\d.]+).*(?: on |, compiled by )")
"""PostgreSQL names its platform or its compiler. An imitation such as Doltgres gives only a version."""

_PATRONIS_FILES = "SELECT count(*) FROM pg_file_settings WHERE sourcefile LIKE '%/postgresql.base.conf'"
"""Patroni gives the original configuration file this name. Only a superuser may ask."""

_FORMER_NAME = "kv.raft_log.disable_synchronization_unsafe"

_STORES = "SELECT properties->'file_store_properties'->>'path' FROM crdb_internal.kv_store_status"
"""Returns a null for each store in memory."""


async def self_report(ask: Ask, monitor: Monitor) -> SelfReport:
    banner = await value_of(ask, "SELECT version()") or ""
    if release := re.match(r"CockroachDB \w+ v([\d.]+)", banner):
        return await _cockroachdb(ask, release[1])
    if release := re.search(r"-YB-([\d.]+)", banner):
        return await _yugabytedb(monitor, release[1])
    if release := _POSTGRESQL_BANNER.match(banner):
        return await _postgresql(ask, monitor, release[1])
    return SelfReport(banner)


async def proxy_report(ask: Ask) -> Facts:
    """Pgpool-II detaches a server that fails a health check or a connection, unless that server's flag forbids it."""
    answer = await ask("PGPOOL SHOW ALL")
    settings = {str(row[0]): str(row[1]) for row in answer.rows if len(row) > 1} if answer else {}
    periods = [value for name, value in settings.items() if name.startswith("health_check_period")]
    flags = [value for name, value in settings.items() if name.startswith("backend_flag")]
    notices_failures = settings.get("failover_on_backend_error") == "on" or any(period != "0" for period in periods)
    return {PROXY: DETACHING} if notices_failures and any("DISALLOW" not in flag for flag in flags) else {}


async def _postgresql(ask: Ask, monitor: Monitor, version: str) -> SelfReport:
    """The settings are those of the clients' sessions. A server that only imitates PostgreSQL does not have them."""
    values = {name: await value_of(ask, f"SHOW {name}") for name in ("fsync", "full_page_writes", "synchronous_commit")}
    settings = {name: value for name, value in values.items() if value is not None}
    directory = await value_of(ask, "SHOW data_directory")
    directories = [directory, f"{directory}/pg_wal"] if directory else []
    return SelfReport(POSTGRESQL.name, version, settings | await _manager(ask, monitor), directories)


async def _manager(ask: Ask, monitor: Monitor) -> dict[str, str]:
    """Returns nothing if Patroni can be neither reached nor ruled out."""
    if not await value_of(ask, "SHOW cluster_name"):  # Patroni always sets it
        return {"manager": "none"}
    if "patroni" in await monitor(_PATRONI_PORT, "/patroni"):
        configuration = await monitor(_PATRONI_PORT, "/config")
        mode = {"synchronous_mode": _patronis_mode(configuration.get("synchronous_mode"))} if configuration else {}
        return {"manager": "patroni", **mode}
    files = await value_of(ask, _PATRONIS_FILES)
    return {} if files is None else {"manager": "none" if files == "0" else "patroni"}


def _patronis_mode(configured: object) -> str:
    """Patroni stores any value, and takes one that it does not understand for `off`."""
    mode = str(configured).lower()
    if mode == "quorum":
        return mode
    return "on" if mode in ("on", "true", "yes", "1") else "off"


async def _cockroachdb(ask: Ask, version: str) -> SelfReport:
    settings = {}
    for name in (_FORMER_NAME, RAFT_LOG_UNSYNCED):
        if value := await value_of(ask, f"SHOW CLUSTER SETTING {name}"):
            settings[RAFT_LOG_UNSYNCED] = switch(value)
    await ask("SET allow_unsafe_internals = on")  # recent releases hide `crdb_internal` from a session without it
    stores = await ask(_STORES)
    paths = [row[0] for row in stores.rows if row] if stores else []
    return SelfReport(COCKROACHDB.name, version, settings, list(filter(None, paths)), has_memory_store=not all(paths))


async def _yugabytedb(monitor: Monitor, version: str) -> SelfReport:
    """The flags of the tablet server decide. Its SQL layer only echoes PostgreSQL's settings."""
    listed = (await monitor(_TABLET_SERVER_PORT, "/api/v1/varz")).get("flags")
    entries = listed if isinstance(listed, list) else []
    flags = {str(value_at(entry, "name")): str(value_at(entry, "value") or "") for entry in entries}
    settings = {name: switch(value) for name, value in flags.items()}
    directories = [path for name in ("fs_data_dirs", "fs_wal_dirs") for path in flags.get(name, "").split(",") if path]
    return SelfReport(YUGABYTEDB.name, version, settings, directories)


# The forms and error codes of PostgreSQL and of the servers that speak its protocol.

FLAVOR = Flavor(
    name="postgresql",
    port=5432,
    open=PostgresSession.open,
    user=USER,
    default_database="postgres",
    begins=(
        Begin(["BEGIN ISOLATION LEVEL {level}"]),
        Begin(["START TRANSACTION ISOLATION LEVEL {level}"]),
        Begin(["BEGIN", "SET TRANSACTION ISOLATION LEVEL {level}"]),
        Begin(["SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL {level}", "BEGIN"]),
    ),
    autocommits=(  # a pooler does not keep the level of a session, so one message holds both statements
        Autocommit(),
        Autocommit(prefix="SET TRANSACTION ISOLATION LEVEL {level}; "),
    ),
    level_queries=("SHOW transaction_isolation", "SHOW TRANSACTION ISOLATION LEVEL"),
    upserts=("ON CONFLICT (id) DO UPDATE SET", "ON DUPLICATE KEY UPDATE"),
    text_types=("TEXT", "VARCHAR", "VARCHAR(65535)"),
    writer_test=WriterTest("SELECT pg_is_in_recovery()", [["f"]]),
    identity_query="SELECT pg_postmaster_start_time(), inet_server_addr()",
    replica_queries=("SELECT current_setting('recovery_min_apply_delay') AS delay WHERE pg_is_in_recovery()",),
    delay_column="delay",
    replicates_despite=("partition", "packet", "pause", "clock", "kill", "power"),
    report=replication_report,
    position=position,
    self_report=self_report,
    proxy_report=proxy_report,
    usual_facts=POSTGRESQL.facts({}),
    code_pattern="[0-9A-Z]{5}",
    code_example="[40001, 40P01]",
    conflicts=("40001", "40P01", "23505", "55P03"),
    lasting=Errors(["28...", "3D...", "3F...", "42...", "0A..."], "authentication failed|SSL required|no such"),
    passing=Errors(["57P0.", "53...", "0800."], "starting up|shutting down"),
    read_only=Errors(["25006"], "read.only"),
    duplicate=Errors(["42710", "42P06", "42P07", "42723"]),
)


_VARIABLES = (
    (
        "POSTGRESQL_USERNAME POSTGRESQL_USER POSTGRES_USER",
        "POSTGRESQL_PASSWORD POSTGRES_PASSWORD",
        "PGBOUNCER_DATABASE POSTGRESQL_DATABASE POSTGRES_DB",
    ),
    ("PGPOOL_POSTGRES_USERNAME", "PGPOOL_POSTGRES_PASSWORD", ""),
    ("PATRONI_SUPERUSER_USERNAME PGUSER_SUPERUSER", "PATRONI_SUPERUSER_PASSWORD PGPASSWORD_SUPERUSER", ""),
    ("COCKROACH_USER", "COCKROACH_PASSWORD", "COCKROACH_DATABASE"),
    ("YSQL_USER", "YSQL_PASSWORD", "YSQL_DB"),
    ("DATABASES_USER", "DATABASES_PASSWORD", "DATABASES_DBNAME"),  # pgbouncer/pgbouncer
    ("DB_USER", "DB_PASSWORD", "DB_NAME"),  # edoburu/pgbouncer
    ("PGUSER", "PGPASSWORD", "PGDATABASE"),
)
"""The variables for the user, the password and the database, by family of images."""

_BITNAMI_ALIASES = {"POSTGRES_USER": "POSTGRES_USERNAME", "POSTGRES_DB": "POSTGRES_DATABASE"}
"""The spellings that the official image ignores."""

_COCKROACH_PORT, _YUGABYTE_PORT = 26257, 5433


class Postgresql(SqlProtocol):
    """PostgreSQL's protocol: transactions on PostgreSQL, its poolers and proxies, and compatible servers.

    Args:
        user: the user; by default `postgres`.
        password: the user's password.
        database: the database for splitbrain's tables; by default the one with the user's name, or else `postgres`.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        isolation: the level that every transaction requests: `serializable`, `repeatable-read`, `read-committed` or
            `read-uncommitted`; by default the strongest that the server accepts, and each of them in a campaign.
        definite: the codes of the errors of `COMMIT` that guarantee a rollback; by default only the conflicts of a
            single node.
        begin: the statements that begin a transaction, if the probe finds none. `{level}` stands for the level, which
            is then not read back.
        session: statements to run after each login.
        after_create: statements to run on each node on which the tables were created, or a mapping from nodes or roles
            to their statements. A statement with `{table}` runs once for each table.
        replication: `none` if no other server ever takes over, or else `synchronous` or `asynchronous`. It selects the
            default claims; by default the probe finds it out.
        accepted: the result of the probe, which the plan stores.
    """

    _flavor = FLAVOR
    server_names = (
        "postgres",
        "postgresql",
        "postgresql-repmgr",
        "postgis",
        "pgvector",
        "timescaledb*",
        "citus",
        "patroni",
        "spilo*",
        "cockroach",
        "yugabyte",
    )
    proxy_ports: ClassVar[Mapping[str, int]] = {
        "pgbouncer": 6432,
        "pgpool": 9999,
        "pgpool2": 9999,
        "pgcat": 6432,
        "pgdog": 6432,
        "odyssey": 6432,
    }

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        """Reads the variables of the official and Bitnami images, of poolers, and of some compatible servers."""
        if is_bitnami_replica(environment):
            return {}
        if "BITNAMI_APP_NAME" in environment:
            environment = {**login_from_variables(environment, **_BITNAMI_ALIASES), **environment}
        elif "PG_MAJOR" in environment and environment.get("POSTGRES_PASSWORD"):  # the official image
            environment = {name: value for name, value in environment.items() if name.startswith("POSTGRES_")}
        for user, password, database in _VARIABLES:
            if login := login_from_variables(environment, user=user, password=password, database=database):
                return {"user": FLAVOR.user, **login}
        return login_from_url(environment.get("DATABASE_URL", ""), ("postgres", "postgresql"))

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        if node.runs("cockroach") and node.runs("init", "sql", "workload", "cert"):
            return ()
        if node.runs("cockroach"):
            return node.ports("sql_addr") or node.ports("listen_addr|port") or [_COCKROACH_PORT]
        if node.runs("yb-master"):
            return ()
        if node.runs("yugabyte"):
            return node.ports("ysql_port|pgsql_proxy_bind_address") or [_YUGABYTE_PORT]
        if node.runs("pgbouncer"):
            is_edoburu = "edoburu/" in node.image
            return node.ports("(?:PGBOUNCER_)?listen_port|PGBOUNCER_PORT") or ([FLAVOR.port] if is_edoburu else None)
        if node.runs("pgpool*"):
            is_bitnami = "bitnami" in node.image
            return node.ports("port|PGPOOL_PORT_NUMBER|PGPOOL_PARAMS_PORT") or ([FLAVOR.port] if is_bitnami else None)
        return node.ports("port|(?-i:-p)|PGPORT|POSTGRESQL_PORT_NUMBER|(?:PATRONI_)?postgresql_listen") or None

    @staticmethod
    def login_in_files(node: ServiceSettings) -> Mapping[str, Any]:
        """Reads Patroni's settings."""
        superuser = "postgresql_authentication_superuser"
        return first_of(node, user=f"{superuser}_username", password=f"{superuser}_password")
