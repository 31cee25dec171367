# The service is killed while its worker records an order that it has taken from the queue.
target: bad.yaml
workload: {name: orders, rate: 20, keys: 2}
time: 2s
settle: 1s
recovery: 5s
seed: 1
script:
  - {at: 1s, lasts: 100ms, kill: {trigger: {point: after-create records.sqlite-journal}}}
