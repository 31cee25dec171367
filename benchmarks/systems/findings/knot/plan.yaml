# The primary acknowledges one update while its disk fills up. It is restarted after the disk has room again.
target: knot.yaml
workload: {name: set, keys: 1}
concurrency: 12
operations:
  - {at: 100ms, times: 150, every: 10ms, f: add}
  - {at: 4s, f: add}
script:
  - {at: 3500ms, lasts: 2s, disk: {targets: [primary], kinds: [filling]}}
  - {at: 6s, lasts: 200ms, restart: {targets: [primary]}}
time: 7s
settle: 1s
recovery: 5s
seed: 2
