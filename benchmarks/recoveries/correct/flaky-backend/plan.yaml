target: store:target
nodes: 3
workload: {name: queue, rate: 30, keys: 5}
script:
  - {at: 10s, lasts: 2s, kill: {targets: [n1]}}
  - {at: 18s, lasts: 3s, partition: {targets: [n3]}}
time: 30s
seed: 1
