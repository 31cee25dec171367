roles:
  nats: {command: "nats-server --jetstream --store_dir {data} --addr {address}", port: 4222}
  web:
    command: "{folder}/bad/server"
    port: 8080
    after: [nats]
clients: [web]
spare: {nats: [power, disk]}  # JetStream does not sync each write.
client:
  http:
    set:
      add: {request: "POST /sets/{key}", body: "{value}", done: 200}
      read: {request: "GET /sets/{key}", done: {200: body.elements}}
claims: [set-final, no-crash, works-again]  # The local copy may lag.
