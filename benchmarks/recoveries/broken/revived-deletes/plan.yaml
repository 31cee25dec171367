target: store:target
nodes: 3
workload: {name: read-write, rate: 30, keys: 60, mix: {read: 4, write: 4, delete: 3}}
script:
  - {at: 20s, lasts: 1s, kill: {targets: [n1]}}
time: 24s
seed: 1
