# While one replica starts, the other is too busy for its health check. The variant `shedding` is the repair.
roles:
  db:
    port: 6379
    command: redis-server --bind {address} --protected-mode no --save "" --hz 1
  api:
    port: 8080
    after: [db]
    command: /usr/bin/python3 queueing.py {lists.db}
    count: 2
    environment: {START_S: 20}
    health: bash health.sh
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
restart_unhealthy: [api]
claims:
  - recovers: {within: 20s, share: 0.9}
clients: [web]
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}/{value}", done: 200, refused: 503}
