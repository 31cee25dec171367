name: settings-store
count: 1
command: ./server
restart: on-failure
client:
  http:
    register:
      read: {request: "GET /settings/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /settings/{key}/{value}", done: [200], refused: [507]}
      cas: {request: "POST /settings/{key}/swap/{from}/{to}", done: [200], refused: [409]}
claims: [{expect: linearizable, workload: register}]
