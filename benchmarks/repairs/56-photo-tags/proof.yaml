target: target.yaml
workload: set
time: 4s
script: [{at: 500ms, lasts: 2s, partition: {targets: [replica1]}}]
settle: 1s
seed: 1
