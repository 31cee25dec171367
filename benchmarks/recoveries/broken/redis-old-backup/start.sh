set -e
if [ -f backup.rdb ]; then
    cp backup.rdb dump.rdb
fi
for _ in $(seq 100); do
    sleep 15
    cp dump.rdb backup.new && mv backup.new backup.rdb
done &
exec redis-server --port "$PORT" --protected-mode no --save "1 1" --appendonly no
