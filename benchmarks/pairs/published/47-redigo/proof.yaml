# Redis pauses, so requests ask the pool for a second connection after their deadline.
target: bad.yaml
workload: {name: counter, rate: 10, keys: 3}
concurrency: 1
arrivals: adaptive
time: 25s
settle: 1s
recovery: 5s
seed: 1
script:
  - {at: 1s, lasts: 22s, pause: {targets: [redis]}}
