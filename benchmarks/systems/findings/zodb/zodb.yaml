# One process with a FileStorage, which syncs every commit.
count: 1
command: env/bin/python server.py
client:
  http:
    read-write:
      read: {request: "GET /{key}", done: {200: body, 404: null}}
      write: {request: "PUT /{key}", body: "{value}", done: 200}
claims: [linearizable]
