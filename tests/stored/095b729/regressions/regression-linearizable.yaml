nodes: 3
workload:
  name: read-write
  rate: 20.0
  keys: 1
arrivals: sustained
statements: null
concurrency: 2
patience: null
extra_reads: true
systematic_crashes: true
served_min: 0.2
track_primary: true
script:
- {at: 339ms, lasts: 660ms, partition: {interval: 1s, targets: primaries}, draw: {primaries: [n2], seed: 1089391897}}
time: 1s
settle: 1s
seed: 1
