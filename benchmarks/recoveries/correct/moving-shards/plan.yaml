target: store:target
nodes: 3
workload: {name: read-write, rate: 60, keys: 12}
script:
  - {at: 10s, lasts: 5s, partition: {targets: [n2]}}
time: 35s
concurrency: 9
recovery: 90s
seed: 1
