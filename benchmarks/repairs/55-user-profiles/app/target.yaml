name: user-profiles
restart: on-failure
command: python3 profiles.py {peers}
port: 8080
count: 3
peers: {each: "{address}", join: ","}
client:
  http:
    read-write:
      read: {request: "GET /profiles/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /profiles/{key}", body: {value: "{value}"}, done: [200]}
claims: [{expect: linearizable, workload: read-write}]
