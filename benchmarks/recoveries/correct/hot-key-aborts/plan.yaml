target: store:target
nodes: 3
workload: {name: append, rate: 35, keys: 3}
script:
  - {at: 8s, lasts: 1s, kill: {targets: [n1]}}
  - {at: 16s, lasts: 3s, pause: {targets: [n2]}}
time: 28s
recovery: 90s
seed: 1
