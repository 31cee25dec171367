roles:
  db: {command: "sh {folder}/../shared/postgres.sh", port: 5432, unprivileged: true}
  office: {command: /usr/bin/python3 -B office.py, port: 8080, environment: {PYTHONPATH: "{folder}/../shared"}}
  web: {count: 2, command: ./server web, port: 8080, after: [db, office]}
  relay: {command: ./server relay, port: null, after: [db, office], environment: {TWIN: good}}
setup:
  - {node: db, command: "psql -h {address} -U postgres -f {folder}/schema.sql -v ON_ERROR_STOP=1"}
clients: [web]
client:
  http:
    orders:
      order: {request: "POST /orders/{key}", body: "{value}", done: 200}
      read: {request: "GET /orders/{key}", done: {200: body}}
