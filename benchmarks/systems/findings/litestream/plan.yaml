# A power loss reverts the last rename in the replica, and the next start restores the database from that replica.
# The load ends before that start, so that no new write hides the loss.
target: litestream.yaml
workload: {name: read-write, rate: 10, keys: 1}
concurrency: 1
script:
  - {at: 500ms, lasts: 200ms, power: {loses: all}}
time: 700ms
settle: 1s
seed: 1
