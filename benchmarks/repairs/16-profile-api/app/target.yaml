name: profile-api
lists:
  redis: {nodes: [redis], each: "{address}"}
roles:
  redis:
    port: 6379
    command: redis-server --bind {address} --port {port} --dir {data} --protected-mode no --appendonly yes --appendfsync always
  web: {count: 2, port: 8080, after: [redis], command: "python3 -B web.py {lists.redis}"}
clients: [web]
spare: {redis: [disk, power]}
client:
  http:
    read-write:
      read: {request: "GET /users/{key}/avatar", done: {200: body, 404: null}}
      write: {request: "PUT /users/{key}/avatar", body: "{value}", done: [200]}
claims: [{expect: linearizable, workload: read-write}]
