# Starts PostgreSQL, and creates its files on the first start.
set -e
for directory in /usr/lib/postgresql/*/bin; do PATH=$PATH:$directory; done
if [ ! -d db ]; then
    initdb -D db -U postgres --no-sync
    echo 'host all all all trust' >>db/pg_hba.conf
    sync
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$ADDRESS" -k '' -c idle_in_transaction_session_timeout=10s -c idle_session_timeout=30s
