target: store:target
nodes: 3
workload: {name: read-write, rate: 24, keys: 30}
script:
  - {at: 10s, lasts: 1s, kill: {targets: [n1]}}
time: 35s
seed: 1
