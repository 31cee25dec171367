# Three servers, whose variables are the registers.
count: 3
port: 4646
command: env/bin/nomad agent -config {data}/nomad.hcl
peers: {each: '"{address}"', join: ","}
files:
  nomad.hcl: |
    data_dir = "{data}/nomad"
    bind_addr = "{address}"
    disable_update_check = true
    consul {
      server_auto_join = false
      auto_advertise = false
    }
    server {
      enabled = true
      bootstrap_expect = 3
      server_join {
        retry_join = [{nodes}]
        retry_interval = "1s"
      }
    }
ready: {operation: write}
client:
  http:
    read-write:
      read: {request: "GET /v1/var/k{key}", done: {200: body.Items.v, 404: null}}
      write: {request: "PUT /v1/var/k{key}", body: {Items: {v: "{value|json}"}}, done: 200}
claims: [linearizable]
