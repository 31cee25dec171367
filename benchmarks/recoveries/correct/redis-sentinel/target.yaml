lists:
  primary: {nodes: [server1], each: "{address}"}
roles:
  server:
    count: 2
    port: 6379
    command: redis-server {data}/redis.conf
    files:
      redis.conf: |
        protected-mode no
        appendonly yes
    overrides:
      server2:
        files:
          redis.conf: |
            protected-mode no
            appendonly yes
            replicaof {lists.primary} 6379
  sentinel:
    port: 26379
    after: [server]
    command: redis-sentinel {data}/sentinel.conf
    files:
      sentinel.conf: |
        protected-mode no
        sentinel monitor main {lists.primary} 6379 1
clients: [server]
client: {redis: {}, workloads: [set]}
claims: [{expect: {loss-window: 5s}, workload: set, nemeses: [kill]}]
