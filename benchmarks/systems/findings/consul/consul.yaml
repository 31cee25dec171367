# Three servers, with consistent reads.
count: 3
port: 8500
command: env/bin/consul agent -config-file {data}/consul.hcl
peers: {each: '"{address}"', join: ","}
files:
  consul.hcl: |
    server = true
    bootstrap_expect = 3
    data_dir = "{data}/consul"
    bind_addr = "{address}"
    client_addr = "{address}"
    retry_join = [{peers}]
    disable_update_check = true
    performance { raft_multiplier = 1 }
ready: {operation: write}
client:
  http:
    read-write:
      read: {request: "GET /v1/kv/{key}?consistent&raw", done: {200: body, 404: null}}
      write: {request: "PUT /v1/kv/{key}", body: "{value}", succeeded: body}
claims: [linearizable]
