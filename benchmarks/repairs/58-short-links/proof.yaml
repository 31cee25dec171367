target: target.yaml
workload: {name: read-write, rate: 100}
time: 3s
script: [{at: 1s, lasts: 800ms, pause: {targets: [store]}}]
settle: 1s
seed: 1
