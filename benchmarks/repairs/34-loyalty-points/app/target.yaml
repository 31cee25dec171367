name: loyalty-points
roles:
  ledger: {command: ./points ledger, port: 8080, restart: on-failure}
  gateway: {command: ./points gateway, port: 8080, count: 2, after: [ledger]}
clients: [gateway]
client:
  http:
    counter:
      add: {request: "POST /members/{key}/points/{value}", done: [200]}
      read: {request: "GET /members/{key}/points", done: {200: body}}
claims: [{expect: counter-bounds, workload: counter}]
