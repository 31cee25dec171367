target: store:target
nodes: 3
workload: {name: read-write, rate: 20, keys: 60}
script:
  - {at: 7s, lasts: 1s, power: {targets: [n1]}}
time: 35s
recovery: 90s
seed: 1
