command: ./server
count: 3
environment: {TWIN: good}
client:
  http:
    set:
      add: {request: "POST /sets/{key}", body: "{value}", done: 200}
      read: {request: "GET /sets/{key}", done: {200: body}}
