target: store:target
nodes: 3
workload: {name: lock, rate: 30, keys: 3}
script:
  - {at: 20s, lasts: 2s, kill: {targets: [n1]}}
time: 32s
recovery: 90s
seed: 1
