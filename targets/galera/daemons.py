"""Startup of a Galera node.

The first node creates the database and the cluster. The other nodes copy the database when they join, which Galera
calls a state transfer.

Before each start of the server, the startup script recovers the position of the last transaction, as MariaDB's system
service does. If the recovery fails, the node does not start: without a position, it would discard its own commits.
The script also restarts a server that has aborted. A server aborts if the node that it is copying from fails.

State transfers use a custom script, because MariaDB's own scripts look for their sockets in /proc, and /proc does not
list simulated sockets. The custom script follows the steps of the `rsync` method, using `tar` and `socat`.
"""

from __future__ import annotations

from collections.abc import Mapping

from splitbrain.harness.contracts.target import Daemon
from splitbrain.targets.mariadb import daemons as mariadb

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


def member(node: str, addresses: Mapping[str, str], settings: Mapping[str, str]) -> Daemon:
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
        mariadb.command(_START, addresses[node], {**SETTINGS, **own, **settings}),
        GROUP_PORT,
        env={"FIRST": "yes" if node == next(iter(addresses)) else ""},
        files={"users.sql": mariadb.USERS, "bin/wsrep_sst_tar": _TRANSFER},
        unprivileged=True,
    )
