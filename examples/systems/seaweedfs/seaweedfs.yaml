# SeaweedFS with a master, a volume server and a filer on each node. The registers are files.
name: seaweedfs
count: 3
port: 8888
# Each node has its own ports, because SeaweedFS 4.18 sends a request for another host to the local server on that port
# (https://github.com/seaweedfs/seaweedfs/issues/9254).
command: >-
  weed server -ip={address} -dir={data} -master.peers={nodes} -master.telemetry=false -master.electionTimeout=2s
  -master.defaultReplication=001 -master.volumeSizeLimitMB=64 -volume.max=30 -filer
  -master.port=933{number} -volume.port=808{number} -filer.port.grpc=1888{number}
peers: {each: "{address}:933{number}"}
# The port opens long before a write can succeed.
ready: {operation: write}
client:
  http:
    read-write:
      read: {request: "GET /kv/{key}", done: {200: body, 404: null}}
      write: {request: "PUT /kv/{key}", body: "{value}", done: [201]}
