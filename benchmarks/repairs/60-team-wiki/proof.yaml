target: target.yaml
workload: {name: read-write, keys: 5, rate: 50, mix: {read: 4, write: 1}}
time: 3s
script:
  - {at: 500ms, lasts: 20ms, sweep: {request: PUT catalog HTTP, behaviours: lose-reply}}
  - {at: 1.5s, lasts: 20ms, sweep: {request: PUT catalog HTTP, behaviours: lose-reply}}
settle: 1s
seed: 1
