# n1 loses power while its slow disk syncs additions that the peers already have.
target: bad.yaml
workload: {name: set, rate: 60, keys: 2}
time: 3s
settle: 2s
patience: 5s
seed: 1
script:
  - {at: 0.5s, lasts: 1s, disk: {targets: [n1], kinds: slow}}
  - {at: 1.2s, lasts: 500ms, power: {targets: [n1], loses: all}}
