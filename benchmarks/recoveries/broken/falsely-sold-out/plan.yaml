target: store:target
nodes: 3
workload: {name: checkout, rate: 12, items: 30}
script:
  - {at: 8s, lasts: 1s, kill: {targets: [n1]}}
time: 28s
recovery: 90s
seed: 1
