# Redis restarts while the worker waits for a job, and the worker's first new connections end during their handshake.
target: bad.yaml
workload: {name: orders, rate: 5, keys: 2}
time: 6s
settle: 5s
recovery: 40s
seed: 1
script:
  - {at: 1s, lasts: 300ms, kill: {targets: [redis]}}
  - {at: 1.1s, lasts: 1.5s, dependency: {callers: worker, callees: redis, behaviours: limit, size: 1, direction: requests}}
