command: sh start.sh
count: 1
unprivileged: true
client:
  postgresql:
    isolation: read-committed
    after_create: ["ALTER TABLE {table} SET UNLOGGED"]
  workloads: [register]
claims: [lost-writes]
