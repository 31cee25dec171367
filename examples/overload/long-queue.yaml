# The service works on requests whose callers have given up. The variant `shedding` is the repair.
roles:
  db:
    port: 6379
    command: redis-server --bind {address} --protected-mode no --save "" --hz 1
  api:
    port: 8080
    after: [db]
    command: /usr/bin/python3 queueing.py {lists.db}
  web:
    port: 8080
    after: [api]
    command: /usr/bin/python3 balancing.py {lists.api}
lists:
  api: {nodes: api, each: "{address}"}
  db: {nodes: db, each: "{address}"}
variant: unbounded
variants:
  unbounded: {}
  shedding: {environment: {QUEUE_MAX: 4}}
capacity: {api: 10}
claims:
  - recovers: {within: 3s, share: 0.9}
clients: [web]
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}/{value}", done: 200, refused: 503}
