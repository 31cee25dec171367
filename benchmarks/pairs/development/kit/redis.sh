# Starts a Redis that loses no acknowledged write.
set -e
mkdir -p appendonlydir
manifest=appendonlydir/appendonly.aof.manifest
# Redis refuses to start if a power loss has torn its last write, which it has not acknowledged.
if [ -f $manifest ]; then
    echo y | redis-check-aof --fix $manifest
fi
# A killed Redis may leave unsynced writes, which the next one would serve.
sync
exec redis-server --bind "$ADDRESS" --protected-mode no --save '' \
    --appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0
