# The server restarts while its clock is behind, and later restarts again.
target: bad.yaml
workload: {name: read-write, rate: 50, keys: 5}
time: 4s
settle: 1s
seed: 1
script:
  - {at: 0.5s, lasts: 1.5s, clock: {targets: all, kinds: bump, offset: 30s, direction: backward}}
  - {at: 1s, lasts: 100ms, kill: {targets: all}}
  - {at: 3s, lasts: 100ms, kill: {targets: all}}
