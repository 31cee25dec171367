name: device-registry
command: ./registry
count: 1
environment: {SEGMENT_RECORDS: "8"}
client:
  http:
    read-write:
      read: {request: "GET /devices/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /devices/{key}", body: "{value}"}
