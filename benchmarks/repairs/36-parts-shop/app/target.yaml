name: parts-shop
roles:
  warehouse: {command: python3 warehouse.py, port: 8080, restart: on-failure}
  shop: {command: python3 shop.py, port: 8080, count: 2, after: [warehouse]}
clients: [shop]
client:
  http:
    checkout:
      order:
        request: POST /orders/{key}
        body: {id: "{id}", units: "{units}"}
        done: [200]
        refused: [409, 503]
      read: {request: "GET /parts/{key}", done: {200: body}}
claims:
  - {expect: no-lost-order, workload: checkout}
  - {expect: {no-oversell: {stock: 40}}, workload: checkout}
