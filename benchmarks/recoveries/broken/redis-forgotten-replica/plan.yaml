# After a fault, a replica forgets its primary, which then refuses all writes.
target: target.yaml
workload: {name: read-write, rate: 20, keys: 6}
script:
  - {at: 12s, lasts: 2s, kill: {targets: [replica]}}
time: 30s
recovery: 90s
seed: 1
