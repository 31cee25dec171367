# n3 misses some deletes. n1 and n2 restart, and its old values return.
target: bad.yaml
workload: {name: read-write, rate: 100, keys: 20, mix: {read: 4, write: 1, delete: 1}}
time: 5s
settle: 1s
seed: 1
script:
  - {at: 1s, lasts: 2s, power: {targets: [n3]}}
  - {at: 2.8s, lasts: 100ms, kill: {targets: [n1, n2]}}
