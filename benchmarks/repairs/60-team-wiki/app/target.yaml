name: team-wiki
restart: on-failure
roles:
  store: {command: python3 store.py, port: 8080}
  wiki: {command: python3 wiki.py, port: 8080, count: 2, after: [store]}
clients: [wiki]
client:
  http:
    read-write:
      read: {request: "GET /pages/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /pages/{key}", body: {value: "{value}"}, done: [200]}
claims: [{expect: linearizable, workload: read-write}]
