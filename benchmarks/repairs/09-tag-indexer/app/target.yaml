name: tag-indexer
roles:
  api: {command: node api.js, port: 8080}
  indexer: {command: node indexer.js, port: 8080}
  index: {command: node index.js, port: 8080}
spare: {index: [kill, power]}
clients: [api]
client:
  http:
    set:
      add: {request: "POST /tags/{key}", body: {value: "{value}"}}
      read: {request: "GET /tags/{key}", done: {200: body}}
claims: [set-final]
