target: store:target
nodes: 3
workload: {name: set, rate: 25, keys: 3}
script:
  - {at: 12.5s, lasts: 0.5s, kill: {targets: [n1]}}
time: 28s
seed: 1
