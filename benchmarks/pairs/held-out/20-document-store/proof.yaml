# The server is killed during a checkpoint, and loses power while it repeats that checkpoint.
target: bad.yaml
workload: {name: read-write, rate: 60, keys: 10}
value_size: 256KB
time: 4s
settle: 1s
seed: 1
script:
  - {at: 1s, lasts: 50ms, kill: {trigger: {point: after-create snapshot.tmp}}}
  - {at: 1.1s, lasts: 50ms, power: {trigger: {point: before-rename snapshot}}}
