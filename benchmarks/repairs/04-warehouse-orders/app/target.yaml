name: warehouse-orders
command: python3 warehouse.py
count: 1
client:
  http:
    checkout:
      order: {request: "POST /orders/{key}", body: {id: "{id}", units: "{units}"}, refused: [409]}
      read: {request: "GET /products/{key}", done: {200: body}}
