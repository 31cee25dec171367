target: store:target
nodes: 3
workload: {name: register, rate: 60, keys: 12}
script:
  - {at: 12s, lasts: 5s, partition: {targets: [n2]}}
time: 37s
concurrency: 9
recovery: 90s
seed: 1
