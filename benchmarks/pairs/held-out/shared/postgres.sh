# Starts PostgreSQL. The database gets its name only when all of it is on the disk.
set -e
for directory in /usr/lib/postgresql/*/bin; do PATH=$PATH:$directory; done
if [ ! -d db ]; then
    rm -rf db.new
    initdb -D db.new -U postgres --no-sync
    echo 'host all all all trust' >>db.new/pg_hba.conf
    sync
    mv db.new db
fi
rm -f db/postmaster.pid
sync
exec postgres -D db -h "$ADDRESS" -k '' -c idle_in_transaction_session_timeout=10s -c lock_timeout=2s \
    -c tcp_keepalives_idle=10 -c tcp_keepalives_interval=2 -c tcp_keepalives_count=3
