roles:
  store:
    command: /usr/bin/python3 -B server.py
    port: 8080
    environment: {PYTHONPATH: "{folder}/good:{folder}/../shared"}
spare: {store: [power, disk]}  # The library turns off SQLite's syncs.
client:
  http:
    read-write:
      read: {request: "GET /values/{key}", done: {200: body.value}}
      write: {request: "PUT /values/{key}", body: "{value}", done: 200}
