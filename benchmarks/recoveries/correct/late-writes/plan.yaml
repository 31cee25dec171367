target: store:target
nodes: 3
workload: {name: read-write, rate: 30, keys: 8, mix: {read: 4, write: 4, delete: 1}}
script:
  - {at: 14s, lasts: 7.5s, partition: {targets: [n3]}}
time: 22s
seed: 1
