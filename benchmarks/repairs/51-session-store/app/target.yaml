name: session-store
restart: on-failure
command: ./sessions
port: 8080
count: 1
client:
  http:
    read-write:
      read: {request: "GET /sessions/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /sessions/{key}", body: {value: "{value}"}, done: [200]}
      delete: {request: "DELETE /sessions/{key}", done: [200]}
claims: [{expect: linearizable, workload: read-write}]
