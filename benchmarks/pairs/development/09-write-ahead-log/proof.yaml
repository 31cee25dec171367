# A power loss tears a record. The next restart loses all that was written after it.
target: bad.yaml
workload: {name: set, rate: 100}
time: 5s
settle: 1s
patience: 3s
seed: 1
script:
  - {at: 0.5s, lasts: 50ms, power: {trigger: {point: sync-across-pages wal, outcome: first-page}}}
  - {at: 4s, lasts: 50ms, kill: {}}
