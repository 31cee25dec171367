name: photo-tags
restart: on-failure
roles:
  primary: {command: ./tags, port: 8080}
  replica: {command: ./tags primary, port: 8080, count: 2, after: [primary]}
clients: [primary, replica]
client:
  http:
    set:
      add: {request: "POST /photos/{key}/tags", body: {tag: "{value}"}, done: [200]}
      read: {request: "GET /photos/{key}/tags", done: {200: body}}
claims: [{expect: set-full, workload: set}]
