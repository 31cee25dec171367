command: >-
  redis-server --port {port} --protected-mode no --save "" --appendonly yes --appendfsync always
  --key-load-delay 200000
count: 1
ready_timeout: 90s
client: {redis: {}, workloads: [read-write]}
claims: [linearizable, lost-writes]
