# After a fault, Redis restores a backup that is older than the claim's loss window.
target: target.yaml
workload: {name: set, rate: 20, keys: 2}
script:
  - {at: 22s, lasts: 4s, kill: {targets: [n1]}}
time: 34s
seed: 1
