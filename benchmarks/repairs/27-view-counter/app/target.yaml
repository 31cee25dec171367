name: view-counter
roles:
  redis:
    command: redis-server --bind {address} --protected-mode no --dir {data} --appendonly yes --appendfsync always
    port: 6379
  totals: {command: python3 totals.py, port: 8080, after: [redis], restart: on-failure}
  api: {command: python3 api.py, port: 8080, count: 2, after: [totals]}
# Redis stands for a managed service with reliable storage.
spare: {redis: [power, disk]}
clients: [api]
client:
  http:
    counter:
      add: {request: "POST /views/{key}/{value}", done: [200]}
      read: {request: "GET /views/{key}", done: {200: body}}
claims: [{expect: counter-final, workload: counter}]
