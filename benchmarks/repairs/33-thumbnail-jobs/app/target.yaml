name: thumbnail-jobs
roles:
  gallery: {command: python3 gallery.py, port: 8080, restart: on-failure}
  worker: {command: python3 worker.py, count: 3, after: [gallery]}
clients: [gallery]
client:
  http:
    set:
      add: {request: "POST /albums/{key}/{value}", done: [200]}
      read: {request: "GET /albums/{key}", done: {200: body}}
claims: [{expect: set-final, workload: set}]
