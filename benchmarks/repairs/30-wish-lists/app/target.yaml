name: wish-lists
count: 1
command: node server.js
restart: on-failure
environment: {CACHE_SIZE: 8}
client:
  http:
    set:
      add: {request: "PUT /users/{key}/wishes/{value}", done: [200]}
      read: {request: "GET /users/{key}/wishes", done: {200: body}}
claims: [{expect: set-full, workload: set}]
