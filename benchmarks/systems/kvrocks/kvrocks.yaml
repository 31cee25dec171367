# One server that syncs every write. Kvrocks intends to resume by itself when a full disk has space again.
name: kvrocks
count: 1
port: 6379
command: kvrocks --bind {address} --port {port} --dir {data} --log-dir stdout --workers 2 --rocksdb.write_options.sync yes
client: {python: ../valkey/client.py:Client, workloads: [set]}
claims: [set-final]
