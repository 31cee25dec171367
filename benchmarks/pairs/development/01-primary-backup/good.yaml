roles:
  coordinator: {command: ./server coordinator, port: 8080, environment: {STORES: "{lists.stores}", TWIN: good}}
  store: {count: 3, command: ./server store, port: 8080}
lists:
  stores: {nodes: [store], each: "{name}", join: ","}
clients: [store]
ready: /status
leader: {request: GET /status, value: body.Primary}
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}", body: "{value}", done: 200, refused: [503]}
