# A node loses power a second after its first start.
target: garage.yaml
workload: {name: read-write, rate: 5, keys: 1}
concurrency: 3
script:
  - {at: 1s, lasts: 100ms, power: {targets: [n1], loses: all}}
time: 2s
settle: 1s
patience: 2s
seed: 1
