name: quorum-store
count: 3
command: ./server {peers}
peers: {each: "{address}:{port}", join: " "}
restart: on-failure
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}", body: "{value}", done: [200]}
claims: [{expect: linearizable, workload: read-write}]
