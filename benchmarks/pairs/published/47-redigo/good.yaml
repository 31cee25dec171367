roles:
  redis: {command: "sh {folder}/../shared/redis.sh", port: 6379}
  web:
    command: "{folder}/good/server"
    port: 8080
    after: [redis]
clients: [web]
client:
  http:
    counter:
      add: {request: "POST /counters/{key}", body: "{value}", done: 200}
      read: {request: "GET /counters/{key}", done: {200: body.count}}
