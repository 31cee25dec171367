# Two Kinto servers on PostgreSQL. Run ./install.sh first.
files:
  kinto.ini: |
    [app:main]
    use = egg:kinto
    kinto.storage_backend = kinto.core.storage.postgresql
    kinto.storage_url = postgresql://postgres@db/postgres
    kinto.permission_backend = kinto.core.permission.postgresql
    kinto.permission_url = postgresql://postgres@db/postgres
    kinto.cache_backend = kinto.core.cache.memory
    kinto.userid_hmac_secret = test
    multiauth.policies = basicauth
    [server:main]
    use = egg:waitress#main
    host = {address}
    port = 8888
roles:
  db:
    port: 5432
    unprivileged: true
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin"}
    command: sh {data}/start.sh
    files:
      start.sh: |
        [ -d {data}/pg ] || initdb -D {data}/pg -U postgres -A trust -E UTF8
        exec postgres -D {data}/pg -h {address} -k "" -c hba_file={data}/hba.conf -c shared_buffers=16MB
      hba.conf: host all all all trust
    health: pg_isready -h {address} -U postgres
  migrate:
    one_shot: true
    after: [db]
    command: env/bin/kinto migrate --ini {data}/kinto.ini
  web:
    count: 2
    port: 8888
    after: [migrate]
    restart: on-failure
    command: env/bin/kinto start --ini {data}/kinto.ini
clients: [web]
ready: /v1/__heartbeat__
api:
  openapi: /v1/__api__
  headers: {Authorization: Basic dGVzdGVyOnRlc3Rlci1wYXNz}  # tester:tester-pass
