#!/bin/sh
# Creates the monitor or a server once, and then runs its keeper.
set -e
export PGDATA="$DATA/db"
if [ ! -f created ]; then
    until pg_autoctl create "$@" --pgport 5432 --listen '*' --auth trust --no-ssl; do sleep 1; done
    echo 'host all all all trust' >>db/pg_hba.conf
    touch created && sync -f .
fi
rm -f db/postmaster.pid
rm -rf pg_autoctl
exec pg_autoctl run
