name: group-directory
port: 8080
restart: on-failure
lists:
  primary: {nodes: [primary], each: "{address}:{port}"}
roles:
  primary: {command: python3 -B primary.py}
  replica: {count: 2, after: [primary], command: "python3 -B replica.py {lists.primary}"}
clients: [primary, replica]
ready: /status
client:
  http:
    set:
      add: {request: "POST /groups/{key}/{value}", done: [200], refused: [503]}
      read: {request: "GET /groups/{key}", done: {200: body}}
claims: [{expect: set-final, workload: set}]
