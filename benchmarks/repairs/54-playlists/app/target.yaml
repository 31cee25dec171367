name: playlists
restart: on-failure
command: python3 playlists.py
port: 8080
count: 1
client:
  http:
    cart:
      add: {request: "POST /tracks/{key}/{value}", done: [200]}
      remove: {request: "POST /removals/{key}/{value}", done: {200: body, 404: null}}
      read: {request: "GET /tracks/{key}", done: {200: body}}
claims: [{expect: cart, workload: cart}]
