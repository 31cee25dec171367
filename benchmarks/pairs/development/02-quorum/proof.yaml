# Lost packets keep some writes on a minority for a while.
target: bad.yaml
workload: {name: read-write, rate: 100, keys: 2, mix: {read: 4, write: 1}}
time: 5s
settle: 0s
seed: 1
script:
  - {at: 0.5s, lasts: 4s, packet: {targets: all, behaviours: loss, loss: 0.3}}
