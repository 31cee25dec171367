roles:
  redis: {command: sh redis.sh, port: 6379}
  web:
    count: 2
    command: /usr/bin/python3 -B server.py
    port: 8080
    after: [redis]
    environment: {PYTHONPATH: "{folder}/../shared", TWIN: bad}
clients: [web]
client:
  http:
    counter:
      add: {request: "POST /views/{key}", body: "{value}", done: 200}
      read: {request: "GET /views/{key}", done: {200: body.views}}
