command: ./server
count: 3
environment: {TWIN: bad}
ready: /ready
leader: {request: GET /status, value: body.leader}
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}", body: "{value}", done: 200, refused: [503]}
