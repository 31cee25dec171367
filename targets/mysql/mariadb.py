"""The bundled target `mariadb`: InnoDB's transactions at each isolation level, on one node."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import Database, at_least, downloads
from splitbrain.targets.mysql.protocol import Mysql
from splitbrain.targets.mysql.wire import DATABASE, USER, definite
from splitbrain.targets.protocols import sql_products
from splitbrain.targets.protocols.promise_rows import Trait
from splitbrain.targets.sql import session, target
from splitbrain.targets.sql.claims import excuses_of
from splitbrain.targets.sql.session import LEVELS, READ_COMMITTED, REPEATABLE_READ, SERIALIZABLE, promises_of
from splitbrain.targets.sql.statements import tables as sql_tables
from splitbrain.targets.sql.target import ALONE, KnownSql, isolation_claims, terms_of

NAME = "mariadb"

_PROTOCOL = Mysql(user=USER, database=DATABASE)

DIALECT = replace(  # clients connect directly, so the session keeps its level, and the server's errors can be trusted
    _PROTOCOL.dialect,
    system=NAME,
    isolate="SET SESSION TRANSACTION ISOLATION LEVEL {level}",
    definite=definite,
    maintenance=(("flush-tables", "FLUSH TABLES"), ("optimize", "OPTIMIZE TABLE {tables}")),
)

PACKAGES = ("mariadb-server-core", "mariadb-client-core")
"""The Debian packages of the server and of the tools that create the initial database."""

LOGIN = {"user": USER, "password": "", "database": DATABASE}

SNAPSHOTS = sql_products.INNODB_SNAPSHOTS
"""The name of a MariaDB setting. When it is on, a transaction cannot write rows that changed after its snapshot.

The setting applies at repeatable read.
"""

SNAPSHOTS_SINCE = (11, 6, 2)
"""The first MariaDB release that enables `innodb_snapshot_isolation` by default.

If the release is unknown, the target makes only the claims that hold regardless of this setting.
"""


def mariadb(
    *,
    isolation: str = SERIALIZABLE,
    tables: int = 3,
    index: bool = False,
    writes: str = "upsert",
    for_update: bool = False,
    scan: bool = False,
    settings: Mapping[str, Any] | None = None,
    version: str | None = None,
) -> Database:
    """MariaDB: a relational database with InnoDB's transactions, on one node.

    A crash may undo a commit that was read but not yet acknowledged, so weaker claims (`*-crash`) apply under `kill`
    and `power`. `repeatable-read` is checked as snapshot isolation if `innodb_snapshot_isolation` is set or `version`
    is 11.6.2 or later, and as read committed otherwise.

    Args:
        isolation: isolation level of all transactions: `serializable`, `repeatable-read`, `read-committed` or
            `read-uncommitted`.
        tables: number of tables that keys are spread over.
        index: whether rows are read through a secondary index instead of the primary key.
        writes: how rows are written: `upsert`, `update` (with an `INSERT` if needed), or `rewrite` (lists are read, and
            written whole).
        for_update: whether read-write transactions lock the rows that they read (`SELECT ... FOR UPDATE`).
        scan: whether consecutive reads in a transaction are combined into one range query.
        settings: settings of the server, by their own names.
        version: a release available from the machine's APT sources; by default the installed one.
    """
    chosen = target.checked_level(NAME, isolation, LEVELS)
    made = sql_tables(NAME, count=tables, index=index, writes=writes, for_update=for_update, scan=scan)
    given = target.checked_settings(NAME, settings)

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return [server_daemon(addresses[node], given)]

    default = "on" if at_least(NAME, version, SNAPSHOTS_SINCE) else "off"
    terms = terms_of(sql_products.MARIADB, {SNAPSHOTS: default, **given})
    expected = _promises(chosen, terms.model(chosen), for_update=for_update)
    after_crash = session.despite_lost_commits(expected) if terms.has(Trait.SHOWS_UNSYNCED) else expected
    level = chosen.replace("-", " ")
    protocol = KnownSql(port=PORT, connect=_PROTOCOL.open, dialect=DIALECT, tables=made, isolation=level)
    return Database(
        name=NAME,
        protocol=protocol,
        service=CommandService(daemons, PACKAGES, ("mariadbd",), downloads=downloads(NAME, version)),
        claims=isolation_claims(NAME, made, expected, after_crash, set(ALONE).difference(terms.unsafe)),
        login=LOGIN,
        recovery_s=2,
        nodes_needed=1,
        operator_commands=protocol.operator_commands(),
        claim_basis=terms.basis,
        excuses=excuses_of(terms, chosen),
    )


def _promises(isolation: str, model: str, *, for_update: bool) -> dict[str, Any]:
    """Returns the properties to check for each workload at a MariaDB isolation level.

    Without `innodb_snapshot_isolation`, repeatable read guarantees only that non-locking reads use the same snapshot.
    """
    if (isolation, model) == (REPEATABLE_READ, READ_COMMITTED):
        return session.promises_at(READ_COMMITTED, money=for_update, snapshots=True)
    return promises_of(model)


# Startup of a MariaDB node: a script creates the database on first start, and then executes the server.
#
# The database is created in a temporary directory and then renamed. If a node is killed during creation, the next start
# therefore creates the database from scratch. Every start also creates the SQL user and schema for the clients, if they
# are missing.

PORT = 3306

CREATE_USERS = f"""
CREATE DATABASE IF NOT EXISTS {DATABASE};
CREATE USER IF NOT EXISTS '{USER}'@'%';
GRANT ALL ON *.* TO '{USER}'@'%';
"""

_PREPARE = """
set -e
data=$PWD
export TMPDIR=$data/tmp  # a server that starts removes all servers' temporary tables from this folder
mkdir -p tmp
program=$(command -v mariadbd)
base=${program%/*/*}
create() {
    rm -rf new
    install=$(command -v mariadb-install-db || echo "$base/scripts/mariadb-install-db")
    tools=$base
    if [ ! -x "$base/bin/my_print_defaults" ]; then  # a downloaded server comes without its client
        tools=$data/tools
        mkdir -p tools/extra
        ln -sf "$base"/* tools
        ln -sf "$(command -v my_print_defaults)" tools/extra
    fi
    sh "$install" --no-defaults --basedir="$tools" --datadir="$data/new" --skip-test-db \\
        --auth-root-authentication-method=normal --innodb-use-native-aio=off "$@"
    mv new database
    sync .
}
set -- --no-defaults --basedir="$base" --datadir="$data/database" "$@"
"""

_START = """
[ -d database ] || create
exec mariadbd "$@" --init-file="$data/users.sql"
"""

SETTINGS: Mapping[str, str] = {
    "socket": "socket",
    "skip_name_resolve": "on",
    "innodb_buffer_pool_size": "16M",
    "innodb_use_native_aio": "off",
    "innodb_lock_wait_timeout": "1",
    "ssl": "off",
}
"""The settings common to all MariaDB servers.

`ssl` is off, because newer versions spend seconds generating a key at each start.
"""


def server_daemon(address: str, settings: Mapping[str, str]) -> Daemon:
    """Returns the MariaDB daemon that listens on `address`. `settings` override the defaults in `SETTINGS`."""
    return Daemon(
        "mariadb", script_command(_START, address, settings), PORT, files={"users.sql": CREATE_USERS}, unprivileged=True
    )


def script_command(script: str, address: str, settings: Mapping[str, str]) -> tuple[str, ...]:
    """Returns a command that runs the shell script `script`, with the server's options as the script's arguments.

    The script may call the shell function `create` to create the database.
    """
    given = {"bind_address": address, "port": str(PORT), **SETTINGS, **settings}
    return ("sh", "-c", _PREPARE + script, "sh", *(f"--{name}={value}" for name, value in given.items()))
