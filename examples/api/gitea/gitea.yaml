# Gitea on PostgreSQL. Run ./install.sh first.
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
    port: 3000
    after: [db]
    unprivileged: true
    restart: on-failure
    environment: {GITEA_WORK_DIR: "{data}", HOME: "{data}"}
    command: env/bin/gitea web -c {data}/app.ini
    files:
      app.ini: |
        [server]
        HTTP_ADDR = {address}
        HTTP_PORT = {port}
        DISABLE_SSH = true
        OFFLINE_MODE = true
        [database]
        DB_TYPE = postgres
        HOST = db:5432
        NAME = postgres
        USER = postgres
        [security]
        INSTALL_LOCK = true
        ; A cheap hash, because the test creates users.
        PASSWORD_HASH_ALGO = pbkdf2$2$50
        [cron.update_checker]
        ENABLED = false
setup:
  - node: web
    command: env/bin/gitea admin user create -c {data}/app.ini --admin --username tester --password tester-pass --email tester@example.test --must-change-password=false
  - node: web
    command: env/bin/gitea admin user generate-access-token -c {data}/app.ini --username tester --scopes all --raw
    token: true
clients: [web]
ready: /api/healthz
api:
  openapi: /swagger.v1.json
  headers: {Authorization: "token {token}"}
