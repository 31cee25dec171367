command: node server.js
count: 1
environment: {TWIN: bad}
client:
  http:
    read-write:
      read: {request: "GET /documents/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /documents/{key}", body: "{value}", done: 200}
