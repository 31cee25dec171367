# For a moment, each connection to Redis is closed within its first reply, and so during the client's handshake.
target: bad.yaml
workload: {name: counter, rate: 20, keys: 3}
time: 4s
settle: 1s
recovery: 10s
seed: 1
script:
  - {at: 1s, lasts: 500ms, dependency: {callers: web, callees: redis, behaviours: limit, size: 1}}
