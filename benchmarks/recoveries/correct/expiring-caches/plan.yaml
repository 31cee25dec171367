target: store:target
nodes: 3
workload: {name: read-write, rate: 30, keys: 8}
script:
  - {at: 10s, lasts: 2s, kill: {targets: [n1]}}
  - {at: 16s, lasts: 3s, partition: {targets: [n2]}}
time: 30s
recovery: 90s
seed: 1
