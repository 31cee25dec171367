#!/bin/sh
# Starts PostgreSQL in the current directory. Given a host as the argument, the server is a standby of that host.
set -e
for directory in /usr/lib/postgresql/*/bin; do PATH=$PATH:$directory; done

# The directory gets its name only once it is durable, so a power loss never leaves half a database.
if [ ! -d db ]; then
    rm -rf new
    if [ -z "$1" ]; then
        echo example >password
        initdb -D new --no-sync -U postgres --pwfile password -A scram-sha-256 -E UTF8 --locale=C
        echo 'host all,replication all all scram-sha-256' >>new/pg_hba.conf
    else
        until PGPASSWORD=example pg_basebackup -D new --no-sync -h "$1" -U postgres -R -c fast -X fetch; do sleep 0.2; done
    fi
    sync -f new
    mv new db
    sync .
fi

# A short deadlock_timeout lets more transactions run in the same time.
rm -f db/postmaster.pid
exec postgres -D db -h "$ADDRESS" -k '' -c dynamic_shared_memory_type=mmap -c shared_buffers=16MB -c deadlock_timeout=100ms
