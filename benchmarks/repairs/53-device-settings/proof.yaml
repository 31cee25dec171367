target: target.yaml
workload: register
time: 5s
script:
  - {at: 500ms, lasts: 4s, disk: {kinds: slow, delay: 50ms, targets: all}}
  - {at: 1s, lasts: 50ms, power: {targets: all, loses: all}}
  - {at: 2s, lasts: 50ms, power: {targets: all, loses: all}}
  - {at: 3s, lasts: 50ms, power: {targets: all, loses: all}}
  - {at: 4s, lasts: 50ms, power: {targets: all, loses: all}}
settle: 1s
seed: 1
