name: branch-orders
port: 8080
restart: on-failure
lists:
  branches: {nodes: [branch], each: "{address}:{port}"}
  office: {nodes: [office], each: "{address}:{port}"}
roles:
  branch: {count: 2, command: "python3 -B branch.py {lists.office}"}
  office: {command: "python3 -B office.py {lists.branches}"}
clients: [branch]
client:
  http:
    orders:
      order: {request: "POST /cities/{key}/orders/{value}", done: [200]}
      read: {request: "GET /cities/{key}/orders", done: {200: body}}
claims: [{expect: exactly-once, workload: orders}]
