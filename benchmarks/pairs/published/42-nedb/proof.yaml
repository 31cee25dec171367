# The server is killed again while it rewrites its file at the restart.
target: bad.yaml
workload: {name: set, rate: 50, keys: 3}
time: 4s
settle: 1s
recovery: 5s
seed: 1
script:
  - {at: 1s, lasts: 100ms, kill: {targets: [store]}}
  - {at: 1.05s, lasts: 100ms, kill: {trigger: {point: any}}}
