name: till-relay
restart: on-failure
roles:
  office: {command: python3 office.py, port: 8080}
  till: {command: python3 till.py, port: 8080, count: 2, after: [office]}
clients: [till]
client:
  http:
    orders:
      order: {request: "POST /sales/{key}/{value}", done: [200]}
      read: {request: "GET /sales/{key}", done: {200: body}}
claims: [{expect: exactly-once, workload: orders}]
