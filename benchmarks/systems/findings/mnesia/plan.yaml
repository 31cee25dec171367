# The disk is full just after the header of a table's new file was written. The node exits, and restarts at the repair.
target: mnesia.yaml
workload: {name: read-write, rate: 100, keys: 50}
concurrency: 1
script:
  - {at: 0s, lasts: 1s, disk: {kinds: full, trigger: {point: after-append kv.TMP}}}
time: 1600ms
settle: 1s
seed: 1
