"""The bundled target `galera`: MariaDB on several nodes, each of which accepts writes.

All nodes certify transactions in the same order. The protocol and the errors are those of `mariadb`.
"""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from typing import Any

from splitbrain.harness.basics.options import flag
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.harness.history.events import WORKS_AGAIN
from splitbrain.targets.database import Database, change_members, downloads, read_members, replicas_agree
from splitbrain.targets.mysql import mariadb
from splitbrain.targets.mysql.mariadb import DIALECT, LOGIN, PACKAGES, PORT
from splitbrain.targets.mysql.protocol import Mysql
from splitbrain.targets.mysql.wire import DATABASE, USER, MysqlSession
from splitbrain.targets.protocols.promise_rows import REPLICATION
from splitbrain.targets.protocols.request_errors import NotSent, Unanswered
from splitbrain.targets.protocols.sql_products import MARIADB
from splitbrain.targets.sql import target
from splitbrain.targets.sql.claims import excuses_of
from splitbrain.targets.sql.session import REPEATABLE_READ, Session, despite_lost_commits
from splitbrain.targets.sql.statements import tables as sql_tables
from splitbrain.targets.sql.target import FAULTS, KnownSql, isolation_claims, terms_of

NAME = "galera"


class _Protocol(KnownSql):
    """Every Galera node accepts writes, so there is no primary."""

    async def primary(self, servers: Servers, node: str) -> Session:
        return await self.session(servers, node)

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return ()

    async def check_replicas(self, servers: Servers) -> None:
        for node in servers.nodes:
            with closing(await self.session(servers, node)) as session:
                await session.run("SET SESSION wsrep_sync_wait = 15")
                [(_, state)] = (await session.run("SHOW STATUS LIKE 'wsrep_local_state_comment'")).rows
            if state != "Synced":
                raise NotSent(f"{node} is in the state {state}")


def galera(
    *,
    sync_wait: bool = True,
    tables: int = 3,
    index: bool = False,
    writes: str = "upsert",
    for_update: bool = False,
    scan: bool = False,
    settings: Mapping[str, Any] | None = None,
    version: str | None = None,
) -> Database:
    """MariaDB with Galera: a relational database in which every node accepts writes, at repeatable read.

    Args:
        sync_wait: whether a node applies all remote commits before it reads (`wsrep_sync_wait`). Galera disables this
            by default.
        tables: number of tables that keys are spread over.
        index: whether rows are read through a secondary index instead of the primary key.
        writes: how rows are written: `upsert`, `update` (with an `INSERT` if needed), or `rewrite` (lists are read, and
            written whole).
        for_update: whether read-write transactions lock the rows that they read (`SELECT ... FOR UPDATE`).
        scan: whether consecutive reads in a transaction are combined into one range query.
        settings: settings of the server, by their own names.
        version: as for `mariadb`.
    """
    fresh = flag(NAME, "sync_wait", sync_wait)
    given = {"wsrep_sync_wait": "7" if fresh else "0", **target.checked_settings(NAME, settings)}

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return [member_daemon(node, addresses, given)]

    terms = terms_of(MARIADB, given).given({REPLICATION: "certified"})
    expected = {
        "append": terms.model(REPEATABLE_READ),
        "txn": terms.model(REPEATABLE_READ),
        "set": {"set-full": {"linearizable": fresh}},
        **({"register": "linearizable"} if fresh else {}),
    }
    protocol = _Protocol(
        port=PORT,
        connect=Mysql(user=USER, database=DATABASE).open,
        # After any COMMIT error, the transaction may still have reached the other nodes.
        dialect=replace(DIALECT, system=NAME, definite=lambda refusal: False),
        tables=sql_tables(NAME, count=tables, index=index, writes=writes, for_update=for_update, scan=scan),
        isolation="repeatable read",
    )
    covered = {*FAULTS, "membership"}.difference(terms.unsafe)
    claims = isolation_claims(NAME, protocol.tables, expected, despite_lost_commits(expected), covered)
    packages = (*PACKAGES, "galera-4", "socat")
    return Database(
        name=NAME,
        protocol=protocol,
        service=CommandService(daemons, packages, ("mariadbd", "socat"), downloads=downloads("mariadb", version)),
        claims=[*claims, *replicas_agree(NAME, expected, covered)],
        login=LOGIN,
        recovery_s=6,
        membership=GaleraMembership(),
        operator_commands=protocol.operator_commands(),
        # A cluster that has lost its quorum may need an operator; see "Resetting the Quorum" in Galera's manual.
        dropped_claims=(WORKS_AGAIN,),
        claim_basis=terms.basis,
        excuses=excuses_of(terms, "repeatable-read"),
    )


# Startup of a Galera node.
#
# The first node creates the database and the cluster. The other nodes copy the database when they join, which Galera
# calls a state transfer.
#
# Before each start of the server, the startup script recovers the position of the last transaction, as MariaDB's system
# service does. If the recovery fails, the node does not start: without a position, it would discard its own commits.
# The script also restarts a server that has aborted. A server aborts if the node that it is copying from fails.
#
# State transfers use a custom script, because MariaDB's own scripts look for their sockets in /proc, and /proc does not
# list simulated sockets. The custom script follows the steps of the `rsync` method, using `tar` and `socat`.

GROUP_PORT = 4567
PROVIDER = "/usr/lib/galera/libgalera_smm.so"

_START = """
export PATH="$data/bin:$PATH" NODE="$data"
chmod +x bin/wsrep_sst_tar
for attempt in $(seq 20); do
    if [ -e incomplete ]; then rm -rf database/* incomplete; sync; fi
    if [ "$FIRST" ] && [ ! -d database ]; then
        create --innodb-log-file-size=8M
        how="--wsrep-new-cluster --init-file=../users.sql"
    elif [ -d database/mysql ]; then
        recovery=$(mariadbd "$@" --wsrep-recover 2>&1) || true
        position=$(echo "$recovery" | sed -n 's/.*Recovered position: *//p')
        if [ -z "$position" ]; then echo "$recovery"; exit 1; fi
        how=--wsrep-start-position=$position
    else
        mkdir -p database
        how=
    fi
    mariadbd "$@" $how || echo "mariadbd ended with status $?"
    sleep 1
done
exit 1
"""

_TRANSFER = """#!/bin/bash
set -e -o pipefail
while [ $# -gt 0 ]; do
    case $1 in
        --role) role=$2 ;; --address) address=$2 ;;
        --gtid) gtid=$2 ;; --gtid-domain-id) domain=$2 ;; --bypass) bypass=1 ;;
    esac
    shift
done
address=${address%%:*}
cd "$NODE/database"
if [ "$role" = joiner ]; then
    rm -rf ../received
    mkdir ../received
    echo "ready $address:4444"
    socat -u -T 30 "TCP-LISTEN:4444,bind=$address,reuseaddr,accept-timeout=30" - | tar -x -C ../received
    state=$(cat ../received/state)
    if [ -d ../received/mysql ]; then
        touch ../incomplete
        sync
        for file in ../received/*; do rm -rf "./${file##*/}"; done
        mv ../received/* .
        sync
        rm ../incomplete
        sync
    fi
    echo "$state"
    exit
fi
state="$gtid $domain"
if [ -z "$bypass" ]; then
    rm -f tables_flushed
    echo 'flush tables'
    for _ in $(seq 300); do grep -qs : tables_flushed && break; sleep 0.1; done
    state=$(cat tables_flushed)
    shopt -s nullglob
    files=(*/ ibdata* ib_logfile* undo* aria_log*)
fi
echo "$state" >state
tar -c "${files[@]}" state | socat -u -b 262144 -T 30 - "TCP:$address:4444,retry=10,interval=0.2,connect-timeout=3"
echo continue
echo "done $state"
"""

SETTINGS: Mapping[str, str] = {
    "wsrep_on": "on",
    "wsrep_provider": PROVIDER,
    "wsrep_provider_options": "gcache.size=8M;pc.wait_prim_timeout=PT1H",
    "wsrep_sst_method": "tar",
    "binlog_format": "row",
    "innodb_autoinc_lock_mode": "2",
    "innodb_log_file_size": "8M",
}


def member_daemon(node: str, addresses: Mapping[str, str], settings: Mapping[str, str]) -> Daemon:
    """Returns the Galera daemon of `node`.

    The daemon is considered started as soon as other nodes can connect. It serves clients only after joining the
    cluster.
    """
    own = {
        "wsrep_node_name": node,
        "wsrep_node_address": addresses[node],
        "wsrep_cluster_address": f"gcomm://{','.join(addresses.values())}",
    }
    return Daemon(
        "galera",
        mariadb.script_command(_START, addresses[node], {**SETTINGS, **own, **settings}),
        GROUP_PORT,
        env={"FIRST": "yes" if node == next(iter(addresses)) else ""},
        files={"users.sql": mariadb.CREATE_USERS, "bin/wsrep_sst_tar": _TRANSFER},
        unprivileged=True,
    )


# Membership changes for Galera.
#
# A member leaves gracefully, so the remaining members need fewer nodes for a quorum. A member that rejoins copies the
# data from another node.

ASK_S_MAX = 1.0


class GaleraMembership:
    """Membership changes for Galera. See `harness.contracts.target.Membership`."""

    async def members(self, cluster: Cluster) -> Sequence[str]:
        """Returns the members of the primary component, which is Galera's term for the group of nodes with a quorum."""
        return await read_members("galera", partial(_primary_component, cluster))

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes the node from the cluster. The node's server keeps running, but rejects queries."""
        await change_members("galera", _run(cluster, node, "SET GLOBAL wsrep_cluster_address = ''"))

    async def join(self, cluster: Cluster, node: str) -> None:
        """Restarts the node so that it rejoins the cluster. Galera can copy the full data to a node only at startup."""
        assert cluster.processes is not None, "a cluster that runs real programs must support process control"
        await cluster.processes.kill([node])
        await cluster.processes.start([node])


async def _primary_component(cluster: Cluster) -> list[str]:
    for node in cluster.nodes:
        with suppress(Unanswered, TimeoutError):
            async with asyncio.timeout(ASK_S_MAX):
                if await _run(cluster, node, "SHOW STATUS LIKE 'wsrep_cluster_status'") == ["Primary"]:
                    return await _run(cluster, node, "SELECT node_name FROM mysql.wsrep_cluster_members")
    raise NotSent("no node is in a primary component")


async def _run(cluster: Cluster, node: str, statement: str) -> list[str]:
    """Runs a statement on a node, and returns the last column of each row."""
    with closing(await MysqlSession.open(partial(cluster.dial, node, PORT))) as session:
        return [str(row[-1]) for row in (await session.run(statement)).rows]
