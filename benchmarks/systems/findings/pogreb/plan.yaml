# A power loss tears a record that spans two pages. After further writes, a kill causes a second recovery.
target: pogreb.yaml
workload: {name: read-write, rate: 20, keys: 5}
value_size: 4KB
concurrency: 2
script:
  - {at: 1s, lasts: 50ms, power: {trigger: {point: sync-across-pages *-*.psg, outcome: first-page}}}
  - {at: 3s, lasts: 50ms, kill: {}}
time: 4s
settle: 1s
seed: 1
