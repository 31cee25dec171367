target: store:target
nodes: 3
workload: {name: set, rate: 15, keys: 3}
script:
  - {at: 40s, lasts: 2s, kill: {targets: [n1]}}
time: 50s
recovery: 90s
seed: 1
