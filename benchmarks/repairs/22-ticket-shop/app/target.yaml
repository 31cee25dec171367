name: ticket-shop
lists:
  redis: {nodes: [redis], each: "{address}"}
roles:
  redis:
    port: 6379
    command: redis-server --bind {address} --port {port} --dir {data} --protected-mode no --appendonly yes --appendfsync always
  shop: {count: 2, port: 8080, after: [redis], command: "./server {lists.redis}"}
clients: [shop]
spare: {redis: [disk, power]}
client:
  http:
    checkout:
      order: {request: "POST /events/{key}/orders", body: {id: "{id}", units: "{units}"}, done: [201], refused: [409]}
      read: {request: "GET /events/{key}", done: {200: body}}
claims:
  - {expect: no-lost-order, workload: checkout}
  - {expect: {no-oversell: {stock: 40}}, workload: checkout}
