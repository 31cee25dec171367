command: nats-server --config {data}/nats.conf --jetstream --store_dir {data}/store
count: 1
files:
  nats.conf: |
    listen: "{address}:{port}"
    max_connections: 7
client: {nats: {}, workloads: [set]}
claims: [{expect: set-full, workload: set, nemeses: [kill]}]
