# All nodes of a new cluster get SIGTERM, and restart.
target: garage.yaml
workload: {name: read-write, rate: 5, keys: 1}
concurrency: 3
script:
  - {at: 3s, lasts: 100ms, restart: {targets: all}}
time: 4s
settle: 1s
recovery: 10s
seed: 1
