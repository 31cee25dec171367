# The server is killed during a compression, when the old file has been moved and the new one has not.
target: bad.yaml
workload: {name: set, rate: 50, keys: 3}
time: 7s
settle: 1s
recovery: 15s
seed: 1
script:
  - {at: 3s, lasts: 100ms, kill: {trigger: {point: after-rename sets.jsonl.bak}}}
