name: meter-readings
command: ./meterd
count: 1
client:
  http:
    read-write:
      read: {request: "GET /meters/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /meters/{key}", body: "{value}"}
