# A kill between the two renames of a pack.
target: zodb.yaml
workload: {name: read-write, rate: 20, keys: 5}
concurrency: 2
script:
  - {at: 1s, lasts: 50ms, kill: {trigger: {point: after-rename Data.fs.old}}}
time: 5s
settle: 1s
seed: 1
