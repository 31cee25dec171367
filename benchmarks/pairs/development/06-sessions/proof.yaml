# Redis stalls for longer than the web servers wait, and then sends its replies.
target: bad.yaml
workload: {name: read-write, rate: 20}
time: 7s
settle: 0s
seed: 1
script:
  - {at: 1s, lasts: 4s, pause: {targets: [redis]}}
