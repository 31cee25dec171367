name: cart-service
count: 1
command: node server.js
restart: on-failure
client:
  http:
    cart:
      add: {request: "PUT /carts/{key}/items/{value}", done: [200]}
      remove: {request: "DELETE /carts/{key}/items/{value}", done: {200: body, 404: null}}
      read: {request: "GET /carts/{key}", done: {200: body}}
claims: [{expect: cart, workload: cart}]
