# Temporal's development server. A workflow that no worker takes must end when its timeout has passed.
name: temporal
roles:
  server:
    command: >-
      temporal server start-dev --headless --ip 0.0.0.0 --http-port {port} --db-filename {data}/db --log-level warn
      --dynamic-config-value frontend.enableServerVersionCheck=false
    environment: {TEMPORAL_VERSION_CHECK_DISABLED: "true"}
    port: 8080
  client: {idle: true}
ready: /api/v1/namespaces/default
spare: [client]
test:
  - {name: load, command: "python3 {folder}/workflows.py load", when: once}
  - {name: check, command: "python3 {folder}/workflows.py check", when: final}
