name: session-store
command: python3 sessions.py
count: 1
environment: {CHECKPOINT_EVERY: "25"}
client:
  http:
    read-write:
      read: {request: "GET /sessions/{key}", done: {200: body.value}}
      write: {request: "PUT /sessions/{key}", body: {value: "{value}"}}
