target: store:target
nodes: 3
workload: {name: queue, rate: 30, keys: 6}
script:
  - {at: 10s, lasts: 1s, kill: {targets: [n1]}}
time: 30s
recovery: 90s
seed: 1
