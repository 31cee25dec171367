# Temporal's development server, on SQLite. The registers are entries in the data of a namespace.
name: temporal
count: 1
command: >-
  temporal server start-dev --headless --ip {address} --http-port {port} --db-filename {data}/db --log-level warn
  --dynamic-config-value frontend.enableServerVersionCheck=false
environment: {TEMPORAL_VERSION_CHECK_DISABLED: "true"}
ready: {operation: write}
client:
  http:
    read-write:
      read:
        request: GET /api/v1/namespaces/default
        done: {200: "body.namespaceInfo.data.{key}"}
        optional: true
      write:
        request: POST /api/v1/namespaces/default/update
        body: {updateInfo: {data: {"{key}": "{value|json}"}}}
