# A write waits for the paused replicas. The master is killed, and restarts with that write in its log.
target: tarantool.yaml
workload: {name: read-write, rate: 50, keys: 2}
concurrency: 2
script:
  - {at: 500ms, lasts: 700ms, pause: {targets: [n2, n3]}}
  - {at: 900ms, lasts: 300ms, kill: {targets: [n1]}}
time: 3s
settle: 1s
seed: 1
