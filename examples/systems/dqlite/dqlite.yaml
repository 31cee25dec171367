# The key-value demo of go-dqlite. The first node forms the cluster, and the others join it.
name: dqlite
count: 3
command: dqlite-demo --api {address}:{port} --db {address}:9000 --dir {data} --join {first}:9000
overrides:
  n1:
    command: dqlite-demo --api {address}:{port} --db {address}:9000 --dir {data}
ready: {operation: write}
client:
  http:
    # The demo reports errors with status 200, so the body decides the outcome.
    read-write:
      read:
        request: GET /{key}
        cases:
          - {contains: no rows, outcome: done, result: null}
          - {matches: ^Error, outcome: indeterminate}
      write:
        request: PUT /{key}
        body: "{value}"
        cases:
          - {equals: done, outcome: done}
          - {outcome: indeterminate}
