name: id-service
count: 2
command: python3 ids.py
environment: {WORKER: "{number}"}
client:
  http:
    unique-ids:
      generate: {request: "POST /ids", done: {200: body.id}}
claims: [{expect: unique-ids, workload: unique-ids}]
