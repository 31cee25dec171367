target: store:target
nodes: 3
workload: {name: counter, rate: 30, keys: 4}
script:
  - {at: 10s, lasts: 1s, kill: {targets: [n1]}}
time: 38s
recovery: 90s
seed: 1
