set -e
for directory in /usr/lib/postgresql/*/bin; do PATH=$PATH:$directory; done
if [ ! -d db ]; then
    initdb -D db -U postgres --no-sync --no-locale
    echo 'host all all all trust' >>db/pg_hba.conf
    sync
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$ADDRESS" -k '' -c shared_buffers=16MB -c synchronous_commit=off
