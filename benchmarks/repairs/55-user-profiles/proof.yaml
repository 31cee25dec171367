target: target.yaml
workload: {name: read-write, rate: 60, keys: 5}
time: 4s
script: [{at: 0s, lasts: 3s, partition: {targets: [n3]}}]
settle: 1s
seed: 1
