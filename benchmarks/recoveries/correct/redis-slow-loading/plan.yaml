# Redis needs about 40 s to replay its log.
target: target.yaml
workload: {name: read-write, rate: 20, keys: 8}
script:
  - {at: 20s, lasts: 1s, kill: {targets: [n1]}}
time: 35s
recovery: 90s
seed: 1
