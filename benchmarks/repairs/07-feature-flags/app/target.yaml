name: feature-flags
roles:
  front: {command: python3 front.py, port: 8080, count: 2, after: [registry]}
  registry: {command: python3 registry.py, port: 8080}
spare: {registry: [kill, power]}
clients: [front]
leader: {request: GET /leader, value: body}
ready: {operation: write}
client:
  http:
    read-write:
      read: {request: "GET /flags/{key}", done: {200: body.value}}
      write: {request: "PUT /flags/{key}", body: {value: "{value}"}}
