# The server is killed when it has removed the old blob of an object.
target: bad.yaml
workload: {name: read-write, rate: 50, keys: 5}
value_size: 16KB
time: 2s
settle: 1s
seed: 1
script:
  - {at: 1s, lasts: 100ms, kill: {trigger: {point: "after-remove *.blob"}}}
