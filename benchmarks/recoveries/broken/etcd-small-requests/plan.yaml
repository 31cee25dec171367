# After a fault, a limit on the size of requests rejects every compare-and-set.
target: target.yaml
workload: {name: register, rate: 20, keys: 4, mix: {read: 4, write: 4, cas: 2}}
script:
  - {at: 10s, lasts: 1s, kill: {targets: [n1]}}
time: 26s
concurrency: 4
recovery: 90s
seed: 1
