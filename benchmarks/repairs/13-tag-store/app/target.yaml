name: tag-store
count: 1
command: ./server
restart: on-failure
client:
  http:
    set:
      add: {request: "PUT /documents/{key}/tags/{value}", done: [200], refused: [507]}
      read: {request: "GET /documents/{key}/tags", done: {200: body}}
claims: [{expect: set-full, workload: set}]
