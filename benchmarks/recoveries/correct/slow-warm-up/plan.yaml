target: store:target
nodes: 3
workload: {name: bank, rate: 20, accounts: 6}
script:
  - {at: 20s, lasts: 1s, kill: {targets: [n1]}}
time: 67s
recovery: 90s
seed: 1
