target: store:target
nodes: 3
workload: {name: append, rate: 20, keys: 10}
script:
  - {at: 12s, lasts: 4s, partition: {targets: [n3]}}
time: 54s
recovery: 90s
seed: 1
