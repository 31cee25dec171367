name: short-links
restart: on-failure
roles:
  store: {command: python3 store.py, port: 7000}
  links: {command: python3 links.py, port: 8080, count: 2, after: [store]}
clients: [links]
client:
  http:
    read-write:
      read: {request: "GET /links/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /links/{key}", body: {value: "{value}"}, done: [200]}
claims: [{expect: linearizable, workload: read-write}]
