roles:
  store:
    command: node server.js
    port: 8080
    environment: {NODE_PATH: "{folder}/bad/node_modules"}
client:
  http:
    read-write:
      read: {request: "GET /values/{key}", done: {200: body.value}}
      write: {request: "PUT /values/{key}", body: "{value}", done: 200}
