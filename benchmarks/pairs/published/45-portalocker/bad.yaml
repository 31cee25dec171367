roles:
  store:
    command: /usr/bin/python3 -B server.py
    port: 8080
    environment: {PYTHONPATH: "{folder}/bad:{folder}/../shared"}
client:
  http:
    counter:
      add: {request: "POST /counters/{key}", body: "{value}", done: 200}
      read: {request: "GET /counters/{key}", done: {200: body.count}}
