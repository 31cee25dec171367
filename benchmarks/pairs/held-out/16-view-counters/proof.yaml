# Redis pauses for longer than the timeout, and then answers requests that were given up.
target: bad.yaml
workload: {name: counter, rate: 100, keys: 10}
time: 4s
settle: 1s
seed: 1
script:
  - {at: 1s, lasts: 1.5s, pause: {targets: [redis]}}
