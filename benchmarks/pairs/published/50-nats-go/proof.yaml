# NATS restarts, and forgets the watcher's consumer.
target: bad.yaml
workload: {name: set, rate: 10, keys: 2}
time: 6s
settle: 1s
recovery: 30s
seed: 1
script:
  - {at: 1s, lasts: 500ms, kill: {targets: [nats]}}
