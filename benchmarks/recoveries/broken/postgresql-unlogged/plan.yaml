# After a fault, unlogged tables are emptied, and later writes hide the loss.
target: target.yaml
workload: {name: register, rate: 30, keys: 8, mix: {read: 6, write: 3, cas: 1}}
script:
  - {at: 4s, lasts: 1s, kill: {targets: [n1]}}
time: 13s
concurrency: 4
seed: 1
