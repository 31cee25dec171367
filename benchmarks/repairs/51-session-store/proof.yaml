target: target.yaml
workload: {name: read-write, mix: {read: 5, write: 3, delete: 1}}
time: 4s
script:
  - {at: 2s, lasts: 100ms, kill: {targets: all}}
  - {at: 3s, lasts: 100ms, kill: {targets: all}}
  - {at: 3.7s, lasts: 100ms, kill: {targets: all}}
settle: 1s
seed: 1
