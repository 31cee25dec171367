roles:
  db: {command: "sh {folder}/../kit/postgres.sh", port: 5432, unprivileged: true}
  view: {command: "sh {folder}/../kit/redis.sh", port: 6379}
  api: {count: 2, command: ./server api, port: 8080, after: [db, view]}
  relay: {command: ./server relay, port: null, after: [db, view], environment: {TWIN: bad}}
setup:
  - {node: db, command: "psql -h {address} -U postgres -v ON_ERROR_STOP=1 -1 -f {folder}/schema.sql"}
clients: [api]
client:
  http:
    set:
      add: {request: "POST /followers/{key}", body: "{value}", done: 200}
      read: {request: "GET /followers/{key}", done: {200: body}}
# The view lags behind the database, but every acknowledged follower reaches it.
claims: [set-final]
