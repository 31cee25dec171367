# Miniflux on PostgreSQL. It has no feeds, and so fetches nothing.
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
  web:
    port: 8080
    after: [db]
    command: env/bin/miniflux
    environment:
      DATABASE_URL: postgres://postgres@db/postgres?sslmode=disable
      LISTEN_ADDR: "{address}:{port}"
      DISABLE_SCHEDULER_SERVICE: 1
      RUN_MIGRATIONS: 1
      CREATE_ADMIN: 1
      ADMIN_USERNAME: tester
      ADMIN_PASSWORD: tester-pass
setup:
  - command: curl -sf -u tester:tester-pass -d '{"description":"test"}' http://web:8080/v1/api-keys
    token: '"token":"(.+?)"'
clients: [web]
api:
  openapi: openapi.yaml
  headers: {X-Auth-Token: "{token}"}
