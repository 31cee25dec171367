# Starts Redis as a durable store. Redis neither syncs the log that it loads, nor starts if the log's end is torn.
set -e
mkdir -p appendonlydir
for log in appendonlydir/*.incr.aof; do
    if [ -s "$log" ]; then
        cat "$log" >appendonlydir/repaired
        echo y | redis-check-aof --fix appendonlydir/repaired
        sync
        mv appendonlydir/repaired "$log"
    fi
done
sync
exec redis-server --bind "$ADDRESS" --protected-mode no --save '' \
    --appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0
