roles:
  redis: {command: "sh {folder}/../shared/redis.sh", port: 6379}
  worker:
    command: node server.js worker
    after: [redis]
    environment: {NODE_PATH: "{folder}/good/node_modules"}
  web:
    command: node server.js web
    port: 8080
    after: [redis]
    environment: {NODE_PATH: "{folder}/good/node_modules"}
clients: [web]
client:
  http:
    orders:
      order: {request: "POST /orders/{key}", body: "{value}", done: 200}
      read: {request: "GET /orders/{key}", done: {200: body.orders}}
