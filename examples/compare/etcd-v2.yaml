# etcd's version 2 API with quorum reads. The file does not say which node leads.
name: etcd-v2
count: 3
port: 2379
peers: {each: "{name}=http://{address}:2380"}
command: >-
  etcd --name {name} --data-dir {data}/etcd --initial-cluster {nodes} --enable-v2 --logger zap --log-level error
  --listen-peer-urls http://{address}:2380 --initial-advertise-peer-urls http://{address}:2380
  --listen-client-urls http://{address}:{port} --advertise-client-urls http://{address}:{port}
client:
  http:
    read-write: &kv
      read: {request: "GET /v2/keys/k{key}?quorum=true", done: {200: body.node.value, 404: null}}
      write: {request: "PUT /v2/keys/k{key}?value={value}", done: [200, 201]}
    dns: *kv
