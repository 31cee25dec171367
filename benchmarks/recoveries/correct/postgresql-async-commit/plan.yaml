# Crashes undo up to 600 ms of commits, and the claim allows 2 s.
target: target.yaml
workload: {name: set, rate: 30, keys: 2}
script:
  - {at: 5s, lasts: 1s, kill: {targets: [n1]}}
  - {at: 11s, lasts: 1s, kill: {targets: [n1]}}
time: 16s
concurrency: 4
recovery: 90s
seed: 1
