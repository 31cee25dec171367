# Requests contend for one lock, and threads stall between their system calls.
target: bad.yaml
cluster: {name: sim, stall_threads: true}
workload: {name: counter, rate: 300, keys: 1}
time: 1s
settle: 1s
recovery: 5s
seed: 1
