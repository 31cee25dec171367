# Sentinel replaces the primary after 30 s, and the claim allows 5 s of losses.
target: target.yaml
workload: {name: set, rate: 10, keys: 2}
script:
  - {at: 15s, lasts: 40s, kill: {targets: [server1]}}
time: 75s
concurrency: 4
recovery: 90s
seed: 1
