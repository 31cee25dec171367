# The ledger is killed after the first commit for a batch, which its collector then sends again.
target: bad.yaml
workload: {name: counter, rate: 30}
time: 4s
settle: 3s
patience: 5s
seed: 1
script:
  - {at: 1.5s, lasts: 100ms, kill: {targets: [ledger], trigger: {point: after-sync ledger.db-wal}}}
