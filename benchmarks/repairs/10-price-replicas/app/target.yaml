name: price-replicas
command: python3 prices.py
count: 3
client:
  http:
    read-write:
      read: {request: "GET /prices/{key}", done: {200: body.value}}
      write: {request: "PUT /prices/{key}", body: {value: "{value}"}}
