# What held in a campaign, as claims for `splitbrain gate`. The next invocation of the campaign replaces this file.
# To keep it, copy it into your project, and adjust `target`: its path is relative to this file.
# The bounds leave room for other seeds. A comment gives the worst figure that was measured.
defaults:
  target: async-replica
  seeds: 1
  cluster: sim
  infer_leader: true
  timeout: 500ms
  settle: 6s
  nodes: 3
  workload: {name: append, rate: 20}
  concurrency: 5
  extend: 8s
claims:
  # Primary killed
  - id: primary-killed-outage
    expect: {outage: 6s}  # measured: 1.8 s
    time: 14s
    script: [{at: 3s, until: failover, lasts: 5s, kill: {targets: primaries}}]
  - id: primary-killed-lost-writes
    expect: {lost-writes: 156}  # measured: 73 of 321 under a related fault
    time: 14s
    script: [{at: 3s, until: failover, lasts: 5s, kill: {targets: primaries}}]
  # Primary cut off
  - id: primary-cut-off-outage
    expect: {outage: 6s}  # measured: 2.0 s
    time: 12s
    script: [{at: 3s, until: failover, lasts: 5s, partition: {targets: primaries}}]
  - id: primary-cut-off-lost-writes
    expect: {lost-writes: 156}  # measured: 73 of 321
    time: 12s
    script: [{at: 3s, until: failover, lasts: 5s, partition: {targets: primaries}}]
