target: target.yaml
workload: timeline
time: 6s
script:
  - {at: 1.2s, lasts: 1.2s, partition: {targets: [n1]}}
  - {at: 2.8s, lasts: 1.2s, partition: {targets: [n2]}}
  - {at: 4.4s, lasts: 1.2s, partition: {targets: [n3]}}
settle: 1s
seed: 1
