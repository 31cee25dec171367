roles:
  db: {command: "sh {folder}/../shared/postgres.sh", port: 5432, unprivileged: true}
  web: {count: 2, command: ./server, port: 8080, after: [db], environment: {TWIN: bad}}
setup:
  - {node: db, command: "psql -h {address} -U postgres -f {folder}/schema.sql -v ON_ERROR_STOP=1"}
clients: [web]
client:
  http:
    bank:
      transfer:
        request: POST /transfers
        body: {from: "{from}", to: "{to}", amount: "{amount}"}
        done: 200
        refused: [409]
      read: {request: POST /balances, body: "{value}", done: {200: body}, refused: [503]}
