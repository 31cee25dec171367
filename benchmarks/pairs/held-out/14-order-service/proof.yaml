# An order commits after the relay has read later ones, and before the relay's DELETE arrives.
target: bad.yaml
workload: {name: orders, rate: 30, keys: 2}
time: 4s
settle: 2s
patience: 5s
seed: 1
script:
  - {at: 1s, lasts: 800ms, sweep: {callers: web, containing: COMMIT, behaviours: hold-request}}
  - {at: 1.3s, lasts: 1s, dependency: {callers: relay, callees: office, behaviours: delay, delay: 400ms}}
