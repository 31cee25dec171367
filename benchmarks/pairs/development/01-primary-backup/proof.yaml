# The backup dies, and the primary dies before it has heard of the new backup.
target: bad.yaml
workload: {name: read-write, rate: 40}
time: 6s
settle: 1s
seed: 1
script:
  - {at: 1s, lasts: 3s, kill: {targets: [store2]}}
  - {at: 1.7s, lasts: 2.3s, power: {targets: [store1]}}
