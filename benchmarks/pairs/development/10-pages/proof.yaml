# The power fails during a commit, and only the header reaches the disk.
target: bad.yaml
workload: {name: read-write, rate: 100, keys: 5}
time: 2s
settle: 0s
seed: 1
script:
  - {at: 1s, lasts: 50ms, power: {trigger: {point: sync-across-pages pages.db, outcome: first-page}}}
