# The leader is cut off, and hears of its successor while writes still wait for their commit.
target: bad.yaml
workload: {name: read-write, rate: 60, keys: 100}
time: 5.5s
settle: 1s
seed: 1
script:
  - {at: 1s, lasts: 4s, partition: {targets: primaries}}
