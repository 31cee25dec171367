# Every start rewrites dse.ldif. A supplier loses power soon after a restart.
target: dirsrv.yaml
workload: {name: set, rate: 4, keys: 1}
concurrency: 2
script:
  - {at: 1s, lasts: 1s, kill: {targets: [n1]}}
  - {at: 4s, lasts: 100ms, power: {targets: [n1], sync_setup: true}}
time: 6s
patience: 5s
seed: 1
