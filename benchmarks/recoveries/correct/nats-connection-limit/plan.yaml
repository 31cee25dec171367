# NATS admits seven connections for ten clients.
target: target.yaml
workload: {name: set, rate: 15, keys: 2}
script:
  - {at: 8s, lasts: 2s, kill: {targets: [n1]}}
time: 22s
recovery: 90s
seed: 1
