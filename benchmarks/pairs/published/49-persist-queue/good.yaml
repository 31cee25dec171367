roles:
  store:
    command: /usr/bin/python3 -B server.py
    port: 8080
    environment: {PYTHONPATH: "{folder}/good:{folder}/../shared"}
client:
  http:
    orders:
      order: {request: "POST /orders/{key}", body: "{value}", done: 200}
      read: {request: "GET /orders/{key}", done: {200: body.orders}}
