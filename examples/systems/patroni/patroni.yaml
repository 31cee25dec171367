# PostgreSQL with synchronous replication. Patroni elects the primary through a separate etcd cluster.
name: patroni
lists:
  etcd: {nodes: [etcd], each: "{address}:2379"}
  db: {nodes: [db], each: "{address}"}
roles:
  etcd:
    count: 3
    port: 2379
    peers: {each: "{name}=http://{address}:2380"}
    command: >-
      etcd --name {name} --data-dir {data}/etcd --initial-cluster {nodes} --logger zap --log-level error
      --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{address}:2380
      --listen-client-urls http://{address}:{port} --advertise-client-urls http://{address}:{port}
  db:
    count: 3
    port: 5432
    after: [etcd]
    unprivileged: true
    command: patroni {data}/patroni.yml
    environment:
      PATRONI_POSTGRESQL_BIN_DIR: ${POSTGRESQL_BIN:-/usr/lib/postgresql/15/bin}
    files:
      patroni.yml: |
        scope: test
        name: {name}
        restapi: {listen: "{address}:8008", connect_address: "{address}:8008"}
        etcd3: {hosts: "{lists.etcd}"}
        bootstrap:
          dcs: {ttl: 20, loop_wait: 2, retry_timeout: 3, synchronous_mode: true, synchronous_mode_strict: true}
        postgresql:
          listen: "{address}:{port}"
          connect_address: "{address}:{port}"
          data_dir: {data}/postgresql
          pgpass: {data}/pgpass
          pg_hba: [host all all all trust, host replication all all trust, local all all trust]
          authentication: {superuser: {username: postgres}, replication: {username: replicator, password: x}}
          parameters: {unix_socket_directories: "{data}", shared_buffers: 16MB}
setup:
  - node: db
    command:
      - psql
      - host={lists.db} user=postgres target_session_attrs=read-write sslmode=disable gssencmode=disable
      - --command=create table if not exists registers (key int primary key, value int)
clients: [db]
ready: {operation: write}
leader: {request: GET /primary, port: 8008, value: body.state, equals: running}
client: {python: client.py:Client, workloads: [register]}
claims: [{expect: linearizable, nemeses: [partition, kill]}]
