nodes: 3
workload:
  name: read-write
  keys: 1
  rate: 20
concurrency: 2
nemeses:
- name: partition
  interval: 1s
faults:
- partition-1
fault_times:
  partition-1:
    at: 340ms
    lasts: 660ms
time: 1s
settle: 1s
seed: 1
