target: target.yaml
workload: orders
time: 4s
script:
  - {at: 200ms, lasts: 100ms, power: {trigger: {point: sync-across-pages parcels.journal, outcome: first-page}}}
  - {at: 3s, lasts: 100ms, kill: {targets: all}}
settle: 1s
seed: 1
