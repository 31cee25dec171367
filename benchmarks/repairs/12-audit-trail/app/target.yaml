name: audit-trail
command: python3 trail.py
count: 1
client:
  http:
    set:
      add: {request: "POST /events/{key}", body: {value: "{value}"}}
      read: {request: "GET /events/{key}", done: {200: body}}
