lists:
  primary: {nodes: [primary], each: "{address}"}
roles:
  primary:
    port: 6379
    command: redis-server --protected-mode no --min-replicas-to-write 1
  replica:
    port: 6379
    command: redis-server --protected-mode no
setup:
  - {node: replica, command: "redis-cli -e replicaof {lists.primary} 6379"}
clients: [primary]
client: {redis: {}, workloads: [read-write]}
claims: [linearizable]
