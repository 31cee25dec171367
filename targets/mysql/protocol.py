"""The protocol `mysql`: its options, its dialects and error codes, and what the servers report."""

import json
import posixpath
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, ClassVar, Literal

from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.target import Position
from splitbrain.targets.mysql.wire import MysqlSession
from splitbrain.targets.protocols.facts import SelfReport, switch, value_at
from splitbrain.targets.protocols.sql_products import GROUP_CONSISTENCY, MARIADB, MYSQL, REDO_LOG, TIDB
from splitbrain.targets.sql.protocol import SqlProtocol
from splitbrain.targets.sql.session import Answer, Ask, Autocommit, Begin, Errors, Flavor, Monitor, Report, WriterTest
from splitbrain.targets.sql.settings import is_bitnami_replica, login_from_url, login_from_variables

# Asks a MySQL or MariaDB server about its replication.

_SEMISYNC_PREFIXES = ("rpl_semi_sync_source", "rpl_semi_sync_master")

_REPLICAS = "SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"
"""Lists the connections of replicas, but only for a user with the privilege `PROCESS`."""


async def replication_report(ask: Ask) -> Report:
    settings = {name: value.lower() for name, value in (await variables_of(ask, "GLOBAL")).items()}
    replicas = await ask(_REPLICAS)
    sources = await sources_of(ask)
    return Report(
        standbys=len(replicas.rows) if replicas else None,
        waits_for_standby=_waits_for_replica(settings) if "log_bin" in settings else None,
        subscribes=bool(sources and sources.rows),
        group=_group(settings),
        host=settings.get("hostname", ""),
        keeps_commit_order=_keeps_commit_order(settings),
        may_diverge=_group(settings) is None,
    )


async def position(ask: Ask) -> Position | None:
    """Returns the replica's place in its source's binary log, which it also tracks if it follows by GTID.

    The user needs the privilege `REPLICATION CLIENT`, or MariaDB's `SLAVE MONITOR`.
    """
    sources = await sources_of(ask)
    if sources is None or len(sources.rows) != 1:
        return None
    names = (name.replace("Master", "Source") for name in sources.columns)
    status = {name: value or "" for name, value in zip(names, sources.rows[0], strict=False)}
    received = _offset(status, "Source_Log_File", "Read_Source_Log_Pos")
    applied = _offset(status, "Relay_Source_Log_File", "Exec_Source_Log_Pos")
    source = f"{status.get('Source_Host')}:{status.get('Source_Port')}"
    return Position(received, source, backlog=max(received - applied, 0)) if received else None


def _offset(status: Mapping[str, str], file: str, place: str) -> int:
    """Combines the number of a file such as `binlog.000007` with a place in it. Returns 0 if there is no file."""
    number, within = status.get(file, "").rpartition(".")[2], status.get(place, "")
    return int(number) << 64 | int(within) if number.isdecimal() and within.isdecimal() else 0


async def variables_of(ask: Ask, scope: Literal["GLOBAL", "SESSION"]) -> dict[str, str]:
    answer = await ask(f"SHOW {scope} VARIABLES")
    rows = (row for row in (answer.rows if answer else ()) if len(row) == 2)
    return {str(name).lower(): value or "" for name, value in rows}


async def sources_of(ask: Ask) -> Answer | None:
    return await ask("SHOW REPLICA STATUS") or await ask("SHOW SLAVE STATUS")


def _keeps_commit_order(settings: Mapping[str, str]) -> bool:
    """MySQL 8.0.26 renamed the settings. MariaDB has none for the order, which its parallel appliers keep."""
    prefix = "replica" if "replica_parallel_workers" in settings else "slave"
    is_parallel = settings.get(f"{prefix}_parallel_workers", "0") not in ("0", "1")
    orders = (settings.get(f"{prefix}_preserve_commit_order"), settings.get("binlog_order_commits"))
    return not (is_parallel and "off" in orders)


def _waits_for_replica(settings: Mapping[str, str]) -> bool:
    return any(settings.get(f"{prefix}_enabled") == "on" for prefix in _SEMISYNC_PREFIXES)


def _group(settings: Mapping[str, str]) -> Literal["one writer", "several writers"] | None:
    """Percona XtraDB Cluster has no global `wsrep_on`, and MariaDB may name a provider that it does not use."""
    if settings.get("wsrep_provider", "none") not in ("", "none") and settings.get("wsrep_on") != "off":
        return "several writers"
    if settings.get("group_replication_group_name"):
        return "several writers" if settings.get("group_replication_single_primary_mode") == "off" else "one writer"
    return None


# Asks a server of MySQL's protocol which product it is, and for the settings on which its promises depend.

_ABSENT = {
    "binlog_storage_engine": "",
    "innodb_doublewrite": "",
    "innodb_flush_method": "",
    "innodb_snapshot_isolation": "off",
    "relay_log_info_repository": "table",
    "rpl_semi_sync_master_enabled": "off",
    "rpl_semi_sync_slave_enabled": "off",
}
"""How a server behaves whose release or plugins lack a variable."""

_RENAMED = {
    "rpl_semi_sync_source_enabled": "rpl_semi_sync_master_enabled",
    "rpl_semi_sync_source_timeout": "rpl_semi_sync_master_timeout",
    "rpl_semi_sync_source_wait_point": "rpl_semi_sync_master_wait_point",
    "rpl_semi_sync_source_wait_no_replica": "rpl_semi_sync_master_wait_no_slave",
}
"""The names of MySQL 8.0.26 and later, with those that the tables use."""

_DIRECTORIES = ("innodb_data_home_dir", "innodb_log_group_home_dir", "log_bin_basename")


async def self_report(ask: Ask, _monitor: Monitor) -> SelfReport:
    """The settings are those of the clients' sessions, which may choose their own engine and isolation.

    Servers that imitate MySQL report one of its versions too, but have no InnoDB of that version.
    """
    variables = await variables_of(ask, "SESSION")
    banner = variables.get("version", "")
    version = banner.partition("-")[0]
    if release := re.search(r"-TiDB-v?([\d.]*)", banner):
        return SelfReport(TIDB.name, release[1], await _of_tidb(ask, variables))
    if "mariadb" in banner.lower():
        product = MARIADB
    elif version and variables.get("innodb_version", "").partition("-")[0] == version:
        product = MYSQL
    else:
        return SelfReport(variables.get("version_comment", ""), banner)
    settings = _ABSENT | {_RENAMED.get(name, name): value for name, value in variables.items()}
    if product is MYSQL:
        settings |= _of_group(variables) | await _of_redo_log(ask)
    return SelfReport(product.name, version, settings | await _of_replica(ask), _directories(variables))


def _of_group(variables: Mapping[str, str]) -> dict[str, str]:
    """A server without a group has the setting too. Releases before 8.0.14 lack it, and never wait."""
    is_member = bool(variables.get("group_replication_group_name"))
    return {GROUP_CONSISTENCY: variables.get(GROUP_CONSISTENCY, "eventual") if is_member else ""}


async def _of_redo_log(ask: Ask) -> dict[str, str]:
    """Releases before 8.0.21 return no row, and cannot disable the log."""
    if (answer := await ask(f"SHOW GLOBAL STATUS LIKE '{REDO_LOG}'")) is None:
        return {}
    return {REDO_LOG: next((switch(row[-1]) for row in answer.rows if row), "on")}


async def _of_replica(ask: Ask) -> dict[str, str]:
    """Returns how the server follows its source, or nothing if the user may not ask."""
    if (sources := await sources_of(ask)) is None:
        return {}
    status = dict(zip(sources.columns, sources.rows[0], strict=False)) if sources.rows else {}
    return {name.lower(): status.get(name) or "none" for name in ("Using_Gtid", "Auto_Position")}


async def _of_tidb(ask: Ask, variables: Mapping[str, str]) -> dict[str, str]:
    settings = {
        **variables,
        "tidb_disable_txn_auto_retry": switch(variables.get("tidb_disable_txn_auto_retry", "on")),
    }
    answer = await ask("SELECT @@tidb_config")
    with suppress(ValueError, IndexError, RecursionError):
        if answer and (store := value_at(json.loads(answer.rows[0][0] or ""), "store")):
            settings["store"] = str(store)
    return settings


def _directories(variables: Mapping[str, str]) -> list[str]:
    if data := variables.get("datadir"):
        return [data, *(posixpath.join(data, variables[name]) for name in _DIRECTORIES if variables.get(name))]
    return []


# The forms and error codes of MySQL and of the servers that speak its protocol.

FLAVOR = Flavor(
    name="mysql",
    port=3306,
    open=MysqlSession.open,
    user="root",
    current_database="SELECT DATABASE()",
    begins=(  # the session's level is set before every transaction, because only that can be read back
        Begin(["SET SESSION TRANSACTION ISOLATION LEVEL {level}", "START TRANSACTION"]),
        Begin(["SET SESSION TRANSACTION ISOLATION LEVEL {level}", "BEGIN"]),
        Begin(["SET TRANSACTION ISOLATION LEVEL {level}", "START TRANSACTION"], can_be_read_back=False),
    ),
    autocommits=(Autocommit(setup=["SET SESSION TRANSACTION ISOLATION LEVEL {level}"]),),
    level_queries=("SELECT @@transaction_isolation", "SELECT @@tx_isolation"),
    upserts=("ON DUPLICATE KEY UPDATE", "ON CONFLICT (id) DO UPDATE SET"),
    text_types=("LONGTEXT", "TEXT", "VARCHAR(16000)"),
    writer_test=WriterTest("SELECT @@global.read_only IN ('0', 'OFF')", [["1"]]),
    identity_query="SELECT @@hostname, @@port, @@server_id, @@datadir",
    replica_queries=("SHOW REPLICA STATUS", "SHOW SLAVE STATUS"),
    delay_column="SQL_Delay",
    report=replication_report,
    position=position,
    self_report=self_report,
    usual_facts=MYSQL.facts({"log_bin": "off"}),  # the weaker case, and the default of MariaDB
    code_pattern="[1-9][0-9]{0,4}",
    code_example="[1213, 3101]",
    conflicts=(
        "1020",  # the row has changed since the snapshot
        "1062",  # duplicate key
        "1205",  # lock wait timeout
        "1213",  # deadlock
    ),
    lasting=Errors(
        [
            *("1044", "1045", "1130", "1142", "1227", "1698"),  # access denied
            *("1046", "1049"),  # no database, or an unknown one
            *("1064", "1146", "1193", "1231", "1235", "1305"),  # an invalid or unsupported statement
            *("1251", "1524", "3159"),  # an unusable authentication method, or TLS is required
            *("1820", "1862", "3118", "4151"),  # an expired password, or a locked account
        ],
        "access denied|syntax error",
    ),
    passing=Errors(
        [
            "1040",  # too many connections
            "1047",  # a Galera node without a quorum
            "1053",  # the server is shutting down
            "3032",  # the server is offline
        ]
    ),
    read_only=Errors(["1290", "1792", "1836"], "read.only"),
    duplicate=Errors(["1007", "1050", "1061"]),
)


_PREFIXES = ("MARIADB", "MYSQL", "DOLT")

_EMPTY_PASSWORD_SWITCHES = (
    "MYSQL_ALLOW_EMPTY_PASSWORD",
    "MARIADB_ALLOW_EMPTY_PASSWORD",
    "MARIADB_ALLOW_EMPTY_ROOT_PASSWORD",
)
"""Bitnami's `ALLOW_EMPTY_PASSWORD` is missing, because all of its images have it, and it selects the default login."""

_SERVER_SECTIONS = r"(?:mysqld|mariadbd?|server|client-server)(?:-[\d.]+)?"
"""The sections of `my.cnf` that a server reads."""


class Mysql(SqlProtocol):
    """MySQL's protocol: transactions on MySQL, MariaDB, their proxies, and compatible servers.

    Args:
        user: the user; by default `root`.
        password: the user's password.
        database: the database for splitbrain's tables; by default one named `splitbrain` is created.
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
        "mysql",
        "mysqld",
        "mysql-server",
        "mariadb",
        "mariadbd",
        "mariadb-galera",
        "percona",
        "percona-server",
        "percona-xtradb-cluster",
        "dolt*",
    )
    proxy_ports: ClassVar[Mapping[str, int]] = {
        "proxysql": 6033,
        "maxscale": 4006,
        "mysql-router": 6446,
        "mysqlrouter": 6446,
    }

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        """Reads the variables of the official, Bitnami, Percona and Dolt images.

        The ordinary user is preferred, because some images let root log in only locally. Without a database of its own,
        however, that user may not create tables.
        """
        if is_bitnami_replica(environment):
            return {}
        user = _login(environment, user="USER", password="PASSWORD", database="DATABASE")
        root = _login(environment, user="ROOT_USER", password="ROOT_PASSWORD", database="DATABASE")
        is_open = any(map(environment.get, _EMPTY_PASSWORD_SWITCHES))
        has_user = "user" in user and ("password" in user or "ALLOW_EMPTY_PASSWORD" in environment)
        has_root = "password" in root or is_open or "ALLOW_EMPTY_PASSWORD" in environment
        if has_user and ("database" in user or not has_root):
            return user
        if root or is_open:
            return {"user": FLAVOR.user, **root}
        return login_from_url(environment.get("DATABASE_URL", ""), ("mysql", "mariadb"))

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        """The settings of a proxy also name the ports of its servers."""
        if node.runs(*Mysql.proxy_ports):
            return None
        return node.ports(f"(?:{_SERVER_SECTIONS}_)?port|(?-i:-P)|MYSQL_TCP_PORT|(?:MYSQL|MARIADB)_PORT_NUMBER") or None


def _login(environment: Mapping[str, str], **suffixes: str) -> dict[str, str]:
    names = {option: " ".join(f"{prefix}_{suffix}" for prefix in _PREFIXES) for option, suffix in suffixes.items()}
    return login_from_variables(environment, **names)
