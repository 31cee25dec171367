# One commit is late, so the relay sees higher IDs first.
target: bad.yaml
workload: {name: set, rate: 20}
time: 3s
settle: 2s
patience: 5s
seed: 1
script:
  - {at: 1s, lasts: 1.2s, sweep: {callers: api, containing: COMMIT, behaviours: hold-request}}
