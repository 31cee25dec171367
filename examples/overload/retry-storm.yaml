# Retries keep the database overloaded. The variant `budget` is the repair.
roles:
  db:
    port: 6379
    command: redis-server --bind {address} --protected-mode no --save "" --hz 1
  web:
    port: 8080
    after: [db]
    command: /usr/bin/python3 retrying.py {lists.db}
lists:
  db: {nodes: db, each: "{address}"}
variant: eager
variants:
  eager: {environment: {POLICY: eager}}
  backoff: {environment: {POLICY: backoff}}
  budget: {environment: {POLICY: budget}}
capacity: {db: 20}
claims:
  - recovers: {within: 30s, share: 0.9}
clients: [web]
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}/{value}", done: 200, refused: 503}
