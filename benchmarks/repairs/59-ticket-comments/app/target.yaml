name: ticket-comments
restart: on-failure
roles:
  store: {command: python3 store.py, port: 8080}
  desk: {command: python3 desk.py, port: 8080, count: 2, after: [store]}
clients: [desk]
client:
  http:
    chat:
      send: {request: "POST /comments/{key}/{value}", done: [200]}
      read: {request: "GET /comments/{key}", done: {200: body}}
claims: [{expect: no-lost-message, workload: chat}]
