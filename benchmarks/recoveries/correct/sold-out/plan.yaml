target: store:target
nodes: 3
workload: {name: checkout, rate: 14, items: 6}
script:
  - {at: 6s, lasts: 1s, kill: {targets: [n1]}}
time: 24s
recovery: 90s
seed: 1
