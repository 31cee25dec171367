# One process that syncs every write.
count: 1
command: env/bin/pogreb {port}
client:
  http:
    read-write:
      read: {request: "GET /{key}", done: {200: body, 404: null}}
      write: {request: "PUT /{key}", body: "{value}", done: 200}
claims: [linearizable]
