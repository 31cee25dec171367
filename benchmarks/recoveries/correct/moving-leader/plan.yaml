target: store:target
nodes: 3
workload: {name: register, rate: 45, keys: 6}
script:
  - {at: 10s, lasts: 5s, kill: {targets: [n2]}}
time: 35s
concurrency: 9
recovery: 90s
seed: 1
