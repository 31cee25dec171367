target: store:target
nodes: 3
workload: {name: set, rate: 25, keys: 3}
script:
  - {at: 11.5s, lasts: 1s, kill: {targets: [n1]}}
  - {at: 24s, lasts: 8s, power: {targets: [n1]}}
  - {at: 28s, lasts: 6s, partition: {targets: [n3]}}
time: 42s
recovery: 90s
seed: 1
