target: target.yaml
workload: {name: chat, keys: 2, rate: 40}
time: 4s
script:
  - {at: 500ms, lasts: 900ms, sweep: {request: PUT documents HTTP, behaviours: hold-request}}
  - {at: 2.2s, lasts: 900ms, sweep: {request: PUT documents HTTP, behaviours: hold-request}}
settle: 1s
seed: 1
