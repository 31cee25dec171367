# Three ways to use three databases.
roles:
  db:
    count: 3
    port: 6379
    command: redis-server --bind {address} --protected-mode no --save "" --hz 1
  web:
    port: 8080
    after: [db]
    command: /usr/bin/python3 scaling.py {lists.db}
lists:
  db: {nodes: db, each: "{address}"}
variant: single
variants:
  single: {environment: {LAYOUT: single}}
  replicas: {environment: {LAYOUT: replicas}}
  shards: {environment: {LAYOUT: shards}}
capacity: {db: 20}
clients: [web]
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}/{value}", done: 200, refused: 503}
