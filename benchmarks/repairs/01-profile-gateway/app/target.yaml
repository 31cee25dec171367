name: profile-gateway
roles:
  gateway: {command: python3 gateway.py, port: 8080, after: [redis]}
  redis: {command: "redis-server --port 6379 --protected-mode no --save '' --hz 1", port: 6379}
spare: {redis: [kill, power]}
clients: [gateway]
client:
  http:
    read-write:
      read: {request: "GET /profiles/{key}", done: {200: body.value}}
      write: {request: "PUT /profiles/{key}", body: {value: "{value}"}}
