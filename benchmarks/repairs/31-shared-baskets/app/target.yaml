name: shared-baskets
count: 3
command: python3 baskets.py
restart: on-failure
peers: {each: "{address}", join: ","}
environment: {SITES: "{peers}"}
client:
  http:
    cart:
      add: {request: "PUT /baskets/{key}/{value}", done: [200]}
      remove: {request: "POST /removals/{key}/{value}", done: {200: body.removed}}
      read: {request: "GET /baskets/{key}", done: {200: body}}
claims: [{expect: cart, workload: cart}]
