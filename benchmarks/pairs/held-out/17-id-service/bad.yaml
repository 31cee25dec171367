roles:
  etcd: {command: sh etcd.sh, port: 2379}
  ids:
    count: 3
    command: /usr/bin/python3 -B server.py
    port: 8080
    after: [etcd]
    environment: {PYTHONPATH: "{folder}/../shared", TWIN: bad}
clients: [ids]
client:
  http:
    unique-ids:
      generate: {request: POST /ids, done: {200: body.id}, refused: [503]}
