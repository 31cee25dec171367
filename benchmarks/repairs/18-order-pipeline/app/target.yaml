name: order-pipeline
lists:
  redis: {nodes: [redis], each: "{address}"}
roles:
  redis:
    port: 6379
    command: redis-server --bind {address} --port {port} --dir {data} --protected-mode no --appendonly yes --appendfsync always
  api: {port: 8080, after: [redis], command: "node api.js {lists.redis}"}
  worker: {count: 2, after: [redis], command: "node worker.js {lists.redis}"}
clients: [api]
spare: {redis: [disk, power]}
client:
  http:
    orders:
      order: {request: "POST /cities/{key}/orders/{value}", done: [202]}
      read: {request: "GET /cities/{key}/orders", done: {200: body}}
claims: [{expect: exactly-once, workload: orders}]
