# One Restate server and one service. Restate promises to finish every invocation that it has accepted.
name: restate
roles:
  server:
    command: restate-server --base-dir {data} --node-name server --no-logo --log-filter warn
    environment: {RESTATE_DISABLE_TELEMETRY: "true", RESTATE_DEFAULT_NUM_PARTITIONS: "1", RESTATE_LISTEN_MODE: tcp}
    port: 8080
  service: {command: restate-service, port: 9080}
  client: {idle: true}
clients: [server]
spare: [client]
setup: [{node: client, command: "python3 {folder}/invocations.py register"}]
test:
  - {name: load, command: "python3 {folder}/invocations.py load", when: once}
  - {name: check, command: "python3 {folder}/invocations.py check", when: final}
