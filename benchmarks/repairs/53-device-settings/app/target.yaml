name: device-settings
restart: on-failure
command: ./settings
port: 8080
count: 1
client:
  http:
    register:
      read: {request: "GET /settings/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /settings/{key}", body: {value: "{value}"}, done: [200]}
      cas: {request: "POST /settings/{key}/swap", body: {from: "{from}", to: "{to}"}, done: [200], refused: [409]}
claims: [{expect: linearizable, workload: register}]
