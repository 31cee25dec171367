roles:
  store:
    command: node server.js
    port: 8080
    environment: {NODE_PATH: "{folder}/good/node_modules"}
spare: {store: [power, disk]}  # The library does not sync its appends.
client:
  http:
    set:
      add: {request: "POST /sets/{key}", body: "{value}", done: 200}
      read: {request: "GET /sets/{key}", done: {200: body.elements}}
claims: [loss-window, no-crash, works-again]  # A crash may lose the last second of writes.
