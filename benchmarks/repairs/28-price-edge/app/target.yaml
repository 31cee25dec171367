name: price-edge
roles:
  origin: {command: python3 origin.py, port: 8080, restart: on-failure}
  edge: {command: python3 edge.py, port: 8080, count: 2, after: [origin]}
clients: [edge]
client:
  http:
    catalog:
      read: {request: "GET /prices/{key}", done: {200: body.price}}
      write: {request: "PUT /prices/{key}", body: "{value}", done: [200]}
claims: [{expect: linearizable, workload: catalog}]
