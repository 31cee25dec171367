# One server loses power a few seconds after its first start.
target: consul.yaml
workload: {name: read-write, rate: 10, keys: 2}
concurrency: 3
script:
  - {at: 2s, lasts: 1s, power: {targets: [n1], loses: all}}
time: 8s
seed: 1
