# Valkey Cluster with three shards, each with a primary and a replica.
name: valkey-cluster
count: 6
port: 6379
command: >-
  valkey-server --bind {address} --port {port} --protected-mode no --dir {data} --cluster-enabled yes
  --cluster-node-timeout 1000 --appendonly yes --appendfsync always --repl-diskless-sync-delay 0
peers: {each: "{address}:{port}", join: " "}
setup:
  - valkey-cli --cluster create {nodes} --cluster-replicas 1 --cluster-yes
ready:
  command: sh -c 'valkey-cli -h {address} cluster info | grep -q cluster_state:ok'
client: {python: client.py:Client}
