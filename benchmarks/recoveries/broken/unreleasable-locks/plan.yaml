target: store:target
nodes: 3
workload: {name: lock, rate: 30, keys: 12}
script:
  - {at: 10s, lasts: 1s, kill: {targets: [n1]}}
time: 32s
recovery: 90s
seed: 1
