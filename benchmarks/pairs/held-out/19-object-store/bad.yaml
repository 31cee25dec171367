command: ./server
count: 1
environment: {TWIN: bad}
client:
  http:
    read-write:
      read: {request: "GET /objects/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /objects/{key}", body: "{value}", done: 200}
