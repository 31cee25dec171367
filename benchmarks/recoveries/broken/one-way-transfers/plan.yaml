target: store:target
nodes: 3
workload: {name: bank, rate: 20, accounts: 8}
script:
  - {at: 12s, lasts: 1s, kill: {targets: [n1]}}
time: 35s
recovery: 90s
seed: 1
