# The tail is cut off, and the middle node restarts with writes that it has not passed on.
target: bad.yaml
workload: {name: read-write, rate: 100, mix: {read: 4, write: 1}}
time: 5s
settle: 0s
seed: 1
script:
  - {at: 1s, lasts: 4s, partition: {targets: [n3]}}
  - {at: 2.5s, lasts: 200ms, kill: {targets: [n2]}}
