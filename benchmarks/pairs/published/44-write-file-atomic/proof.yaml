# The power fails when the renames are durable but the contents are not.
target: bad.yaml
workload: {name: read-write, rate: 50, keys: 10}
time: 2s
settle: 1s
recovery: 5s
seed: 1
script:
  - {at: 1.9s, lasts: 100ms, power: {targets: [store], loses: all}}
