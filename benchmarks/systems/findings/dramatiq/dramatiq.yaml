# Two workers, and one Redis that syncs every write.
roles:
  redis:
    port: 6379
    command: redis-server --appendonly yes --appendfsync always --protected-mode no
  worker:
    count: 2
    port: null
    after: [redis]
    command: env/bin/dramatiq tasks --processes 1 --threads 1 --path {folder}
client: {command: env/bin/python tasks.py, workloads: [set]}
claims: [set-final]
