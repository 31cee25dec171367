name: spool-queue
count: 1
command: node server.js
restart: on-failure
client:
  http:
    queue:
      enqueue: {request: "POST /queues/{key}/push/{value}", done: [201]}
      dequeue: {request: "POST /queues/{key}/pop", done: {200: body.message, 404: null}}
claims: [{expect: total-queue, workload: queue}]
