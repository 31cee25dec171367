target: store:target
nodes: 3
workload: {name: counter, rate: 25, keys: 3}
script:
  - {at: 21s, lasts: 2s, kill: {targets: [n1]}}
time: 52s
recovery: 90s
seed: 1
