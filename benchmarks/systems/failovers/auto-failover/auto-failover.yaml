# PostgreSQL with a synchronous standby under pg_auto_failover, with its default timers.
name: auto-failover
environment:
  PATH: "{folder}/env/usr/lib/postgresql/15/bin:{folder}/env/usr/bin:/usr/bin:/bin"
  HOME: "{data}"
  XDG_RUNTIME_DIR: "{data}"
  PG_REGRESS_SOCK_DIR: "{data}"
  PGHOST: "{data}"
lists:
  monitor: {nodes: [monitor], each: "{address}"}
roles:
  monitor:
    count: 1
    port: 5432
    unprivileged: true
    command: sh start.sh monitor --hostname {address}
  db:
    count: 2
    port: 5432
    after: [monitor]
    unprivileged: true
    command: >-
      sh start.sh postgres --hostname {address} --name {name} --dbname app --username app
      --monitor postgres://autoctl_node@{lists.monitor}/pg_auto_failover
clients: [db]
client: {postgresql: {user: app, database: app}}
