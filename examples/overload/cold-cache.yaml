# The database is too slow to fill an empty cache. The variant `limited` is the repair.
roles:
  db:
    port: 6379
    command: redis-server --bind {address} --protected-mode no --save "" --hz 1
  cache:
    port: 6379
    command: redis-server --bind {address} --protected-mode no --save "" --hz 1
  web:
    port: 8080
    after: [cache, db]
    command: /usr/bin/python3 caching.py {lists.cache} {lists.db}
lists:
  cache: {nodes: cache, each: "{address}"}
  db: {nodes: db, each: "{address}"}
variant: unlimited
variants:
  unlimited: {}
  limited: {environment: {CALLS_MAX: 6}}
capacity: {db: 20}
claims:
  - recovers: {within: 15s, share: 0.9}
clients: [web]
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}/{value}", done: 200, refused: 503}
