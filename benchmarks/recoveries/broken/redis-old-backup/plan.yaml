target: target.yaml
workload: {name: set, rate: 20, keys: 2}
script:
  - {at: 22s, lasts: 4s, kill: {targets: [n1]}}
time: 34s
seed: 1
