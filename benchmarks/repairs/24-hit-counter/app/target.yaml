name: hit-counter
count: 1
command: ./server
client:
  http:
    counter:
      add: {request: "POST /pages/{key}/hits/{value}", done: [200]}
      read: {request: "GET /pages/{key}/hits", done: {200: body}}
claims: [{expect: counter-bounds, workload: counter}]
