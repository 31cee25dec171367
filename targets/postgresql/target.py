"""The bundled target `postgresql`: a primary with streaming standbys, their startup, and their failover."""

import shutil
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import duration, flag, integer
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import Database, claim_of, downloads, replicas_agree
from splitbrain.targets.postgresql.protocol import FLAVOR, Postgresql
from splitbrain.targets.postgresql.wire import USER, Impatient, PostgresSession, definite
from splitbrain.targets.protocols.promise_rows import REPLICATION
from splitbrain.targets.protocols.replicas import LocalReads
from splitbrain.targets.protocols.request_errors import NotSent
from splitbrain.targets.protocols.sql_products import POSTGRESQL
from splitbrain.targets.sql import target
from splitbrain.targets.sql.access import Writers
from splitbrain.targets.sql.claims import excuses_of
from splitbrain.targets.sql.session import READ_COMMITTED, REPEATABLE_READ, SERIALIZABLE, Dial, Session, promises_of
from splitbrain.targets.sql.statements import Tables
from splitbrain.targets.sql.statements import tables as sql_tables
from splitbrain.targets.sql.target import FAULTS, KnownSql, isolation_claims, loss_claims, terms_of

# Replication options, and the server settings derived from them.

ANY, ALL, NONE = "any", "all", "none"
SYNCHRONOUS = (ANY, ALL, NONE)

PRIMARY, LOCAL = "primary", "local"
READS = (PRIMARY, LOCAL)


@dataclass(frozen=True, slots=True)
class Replication:
    """The replication options of a multi-node cluster. See the function `postgresql` for the meaning of each option."""

    synchronous: str | int = ANY
    failover: bool = False
    reads: str = PRIMARY
    version: str | None = None

    def settings(self, node: str, addresses: Mapping[str, str]) -> dict[str, str]:
        """Returns the replication settings of `node`.

        Every node gets the settings of both a primary and a standby, because any standby may be promoted.
        """
        others = [name for name in addresses if name != node]
        if not others:
            return {}
        named = {ANY: 1, ALL: len(others), NONE: 0}
        waits_for = named[self.synchronous] if isinstance(self.synchronous, str) else self.synchronous
        if waits_for > len(others):
            raise UsageError(f"postgresql: synchronous is {waits_for}, which needs at least {waits_for + 1} nodes")
        names = ", ".join(f'"{name}"' for name in others)
        is_before_13 = str(self.version).partition(".")[0] in ("10", "11", "12")
        return {
            "primary_conninfo": self.primary(node, addresses),
            "synchronous_standby_names": f"ANY {waits_for} ({names})" if waits_for else "",
            **({"wal_keep_segments": "64"} if is_before_13 else {"wal_keep_size": "1GB"}),
            "wal_retrieve_retry_interval": "500ms",
            "wal_receiver_timeout": "5s",
            "wal_sender_timeout": "5s",
        }

    def primary(self, node: str, addresses: Mapping[str, str]) -> str:
        """Returns the connection string that the standby `node` uses to reach the primary.

        Without failover, the string names the first node. With failover, the string lists all other nodes, and libpq
        selects the node that accepts writes.
        """
        first = next(iter(addresses))
        hosts = (
            [address for name, address in addresses.items() if name != node] if self.failover else [addresses[first]]
        )
        return (
            f"host={','.join(hosts)} user=postgres application_name={node} connect_timeout=2 "
            "target_session_attrs=read-write"
        )


# The clients' view of the standbys: primary lookup, readiness and routing of reads.

FOLLOWING = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn >= pg_current_wal_lsn()"


@dataclass(kw_only=True)
class _WithStandbys(KnownSql):
    replication: Replication

    def client(self, workload: str, servers: Servers, node: str) -> Client:
        """Returns a client that writes to the primary. With the option `reads: local`, it reads from `node`."""
        writer = super().client(workload, servers, node)
        if self.replication.reads != LOCAL or len(servers.nodes) == 1:
            return writer
        level = self.isolation.replace("serializable", "repeatable read")  # the highest level that a standby supports
        return LocalReads(writer, self.reader(workload, servers, level, node))

    async def primary(self, servers: Servers, node: str) -> Session:
        writers = self._writers(servers)
        return await (writers.session((node, *servers.nodes)) if writers else super().primary(servers, node))

    async def primaries(self, servers: Servers) -> Sequence[str]:
        writers = self._writers(servers)
        return await (writers.among(servers.nodes) if writers else super().primaries(servers))

    async def check_replicas(self, servers: Servers) -> None:
        if standbys := len(servers.nodes) - 1:
            with closing(await self.primary(servers, servers.nodes[0])) as session:
                if (await session.run(FOLLOWING)).rows != [[str(standbys)]]:
                    raise NotSent("the standbys have not caught up with the primary")

    def _writers(self, servers: Servers) -> Writers | None:
        """Returns the search for the primary, or None if it is always the first node."""
        can_move = self.replication.failover and len(servers.nodes) > 1
        return Writers(partial(self.session, servers), FLAVOR.writer_test) if can_move else None


# The PostgreSQL target, with its options and the guarantees of each isolation level.

NAME = "postgresql"

_PROTOCOL = Postgresql()

PROMISED = {level: terms_of(POSTGRESQL, {}).model(level) for level in (SERIALIZABLE, REPEATABLE_READ, READ_COMMITTED)}
"""The guarantee of each isolation level."""

DIALECT = replace(  # clients connect directly, so the session keeps its level, and the server's errors can be trusted
    _PROTOCOL.dialect,
    isolate="SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL {level}",
    definite=definite,
    maintenance=(
        ("checkpoint", "CHECKPOINT"),
        ("vacuum", "VACUUM"),
        ("vacuum-full", "VACUUM FULL"),
        ("switch-wal", "SELECT pg_switch_wal()"),
    ),
)


def postgresql(
    *,
    isolation: str = SERIALIZABLE,
    tables: int = 3,
    index: bool = False,
    writes: str = "upsert",
    for_update: bool = False,
    scan: bool = False,
    synchronous: str | int = ANY,
    failover: bool = False,
    reads: str = PRIMARY,
    patience: float | str | None = None,
    settings: Mapping[str, Any] | None = None,
    version: str | None = None,
) -> Database:
    """PostgreSQL: a relational database with serializable transactions, on a primary with streaming standbys.

    Args:
        isolation: isolation level of all transactions: `serializable`, `repeatable-read` or `read-committed`.
        tables: number of tables that keys are spread over.
        index: whether rows are read through a secondary index instead of the primary key.
        writes: how rows are written: `upsert`, `update` (with an `INSERT` if needed), or `rewrite` (lists are read, and
            written whole).
        for_update: whether read-write transactions lock the rows that they read (`SELECT ... FOR UPDATE`).
        scan: whether consecutive reads in a transaction are combined into one range query.
        synchronous: which standbys must confirm a commit before it is acknowledged: `any` (one), `all`, `none`,
            or their number.
        failover: whether a failed primary is replaced before it restarts.
        reads: where read-only transactions run: `primary`, or `local` for the client's own node. Standbys
            do not support `serializable`, and use `repeatable-read` instead.
        patience: how long clients wait for a commit before they cancel it; by default they never cancel.
        settings: settings of the server, by their own names.
        version: a release to download from conda-forge; by default the installed one.
    """
    chosen = target.checked_level(NAME, isolation, tuple(PROMISED))
    made = sql_tables(NAME, count=tables, index=index, writes=writes, for_update=for_update, scan=scan)
    given = target.checked_settings(NAME, settings)
    replication = Replication(
        _synchronous(synchronous),
        flag(NAME, "failover", failover),
        _one_of("reads", reads, READS),
        version=version,
    )

    is_synchronous = replication.failover and replication.synchronous != NONE
    terms = terms_of(POSTGRESQL, given).given({REPLICATION: "synchronous" if is_synchronous else "standbys"})

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return [server_daemon(node, addresses, replication, given)]

    protocol = _WithStandbys(
        port=PORT,
        connect=_PROTOCOL.open if patience is None else _impatient(patience),
        dialect=DIALECT,
        tables=made,
        isolation=chosen.replace("-", " "),
        replication=replication,
    )
    return Database(
        name=NAME,
        protocol=protocol,
        service=CommandService(daemons, ("postgresql",), (_program(),), downloads=downloads(NAME, version)),
        claims=_claims(replication, made, promises_of(terms.model(chosen)), set(FAULTS).difference(terms.unsafe)),
        login={"user": USER, "password": "", "database": USER},
        recovery_s=2,
        standalone=True,
        reuse_disks=not replication.failover,  # the first node would give up its role when it starts again
        operator_commands=protocol.operator_commands(),
        claim_basis=terms.basis,
        excuses=excuses_of(terms, chosen),
    )


def _claims(replication: Replication, tables: Tables, expected: Mapping[str, Any], covered: set[str]) -> list[Claim]:
    """Returns the guarantees that PostgreSQL is expected to keep with these replication options.

    If clients read from standbys, there are no claims. Otherwise, without failover, the guarantees of the isolation
    level apply, and the standbys catch up.

    With failover, synchronous replication guarantees only that no acknowledged commit is lost (see "Synchronous
    Replication" in the manual). A client may read an unacknowledged commit that a failover later loses.
    """
    if replication.reads == LOCAL:
        return []
    if not replication.failover:
        return [*isolation_claims(NAME, tables, expected, expected, covered), *replicas_agree(NAME, expected, covered)]
    if replication.synchronous == NONE or "kill" not in covered:  # commits do not wait for a standby
        return []
    return [claim_of(NAME, "set", "set-final", covered), *loss_claims(NAME, tables, expected, covered)]


def _impatient(patience: float | str) -> Callable[[Dial], Awaitable[Session]]:
    """Returns a session factory whose sessions cancel any commit that takes longer than `patience`."""
    seconds = duration(NAME, "patience", patience, min_s=0.01, max_s=600)

    async def connect(dial: Dial) -> Session:
        return Impatient(await PostgresSession.open(dial), dial, seconds)

    return connect


def _synchronous(value: Any) -> str | int:
    if isinstance(value, int):
        return integer(NAME, "synchronous", value, min=1, max=100)
    try:
        return _one_of("synchronous", value, SYNCHRONOUS)
    except UsageError as problem:
        raise UsageError(f"{problem}; it may also be a number of standbys") from None


def _one_of(name: str, value: Any, allowed: Sequence[str]) -> str:
    if value not in allowed:
        raise UsageError(f"{NAME}: {name} must be one of {', '.join(allowed)}, not {value!r}")
    return str(value)


def _program() -> str:
    """Returns the name or path of the installed `postgres` program. Debian does not put this program on PATH."""
    found = sorted(Path(DEBIAN).glob("*/bin/postgres"))
    if chosen := shutil.which("postgres"):
        # A symlink on the user's PATH must not affect the nodes' PATH, because that would change the history.
        found = [path for path in found if path.samefile(chosen)]
    return str(found[-1]) if found else "postgres"


# Startup of a PostgreSQL node: a script creates the database on first start, and then executes the server.
#
# The first node initializes a new database, and the other nodes copy the database from the primary. The database is
# created in a temporary directory and then renamed. If a node is killed during creation, the next start therefore
# creates the database from scratch.
#
# The script extends PATH, because Debian installs each version's programs in a separate directory.

PORT = 5432

DEBIAN = "/usr/lib/postgresql"

_PROGRAMS = """
set -e
for bin in /usr/lib/postgresql/*/bin; do PATH=$PATH:$bin; done
"""

_START = """
create() {
    initdb -D new -U postgres -A trust -E UTF8 --locale=C
    echo 'host all,replication all all trust' >>new/pg_hba.conf
    sync new/pg_hba.conf
}
copy() {
    until pg_basebackup -D new -d "$PRIMARY" --checkpoint=fast --wal-method=fetch; do rm -rf new; sleep 0.2; done
    touch new/standby.signal
    sync new/standby.signal new
}
if [ ! -d database ]; then
    rm -rf new
    if [ "$FIRST" ] && [ ! -e successor ]; then create; else copy; fi
    mv new database
    sync .
fi
if [ -e successor ]; then rm successor; sync .; fi
rm -f database/postmaster.pid
exec postgres -D database "$@"
"""

SETTINGS: Mapping[str, str] = {
    "unix_socket_directories": "",
    "shared_buffers": "16MB",
    "dynamic_shared_memory_type": "mmap",
    "max_connections": "200",
}


def server_daemon(
    node: str, addresses: Mapping[str, str], replication: Replication, settings: Mapping[str, str]
) -> Daemon:
    """Returns the PostgreSQL daemon of `node`. `settings` override the default and replication settings."""
    given = {
        "listen_addresses": addresses[node],
        **SETTINGS,
        **replication.settings(node, addresses),
        **settings,
    }
    words = [word for name, value in given.items() for word in ("-c", f"{name}={value}")]
    others = [address for name, address in addresses.items() if name != node]
    env = {
        "FIRST": "1" if node == next(iter(addresses)) else "",
        "PRIMARY": replication.primary(node, addresses),
        "OTHERS": " ".join(others),
    }
    script = _PROGRAMS + (FAILOVER if replication.failover and others else "") + _START
    return Daemon("postgres", ("sh", "-c", script, "sh", *words), PORT, env=env, unprivileged=True)


# A failover procedure, implemented in the node's startup script because PostgreSQL has no automatic failover.
#
# Before a failed primary restarts, the script promotes the standby that has received the most write-ahead log (WAL).
# The former primary then copies the new primary's database and becomes a standby. The procedure runs only on the failed
# node, while that node's server is down, so there are never two primaries. If any standby is unreachable or still
# streaming, the failed node restarts as the primary.
#
# The script waits until the highest WAL position has been stable for a second, because a restarted standby first
# replays its local log. The chosen standby is recorded on disk before promotion, so the failover can resume if the node
# is killed.

FAILOVER = """
ask() {
    PGCONNECT_TIMEOUT=2 psql -X -h "$1" -U postgres -Atc "$2"
}
most_advanced() {
    found=
    for other in $OTHERS; do
        received=$(ask "$other" "SELECT greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0'
            WHERE pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')")
        [ "$received" ] || return 1
        found="$found$received $other\\n"
    done
    printf "$found" | sort -n | tail -n 1
}
choose() {
    before=
    for _ in 1 2 3 4 5 6 7; do
        now=$(most_advanced) || now=
        if [ "$now" ] && [ "$now" = "$before" ]; then echo "${now#* }" >chosen; return; fi
        before=$now
        sleep 1
    done
    return 1
}
if [ -d database ] && [ ! -e database/standby.signal ] && [ ! -e successor ] && choose; then
    sync chosen
    mv chosen successor
    sync .
fi
if [ -e successor ]; then
    promote='SELECT CASE WHEN pg_is_in_recovery() THEN pg_promote(true, 1) ELSE true END'
    until [ "$(ask "$(cat successor)" "$promote")" = t ]; do sleep 0.2; done
    rm -rf database
fi
"""
