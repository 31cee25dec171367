roles:
  redis: {command: "sh {folder}/../kit/redis.sh", port: 6379}
  web:
    count: 2
    command: /usr/bin/python3 -B server.py
    port: 8080
    after: [redis]
    environment: {PYTHONPATH: "{folder}/../kit", TWIN: bad}
clients: [web]
client:
  http:
    read-write:
      read: {request: "GET /sessions/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /sessions/{key}", body: "{value}", done: 200}
