target: store:target
nodes: 5
workload: {name: txn, rate: 30, keys: 10}
script:
  - {at: 10s, lasts: 5s, partition: {targets: [n4]}}
time: 35s
recovery: 90s
seed: 1
