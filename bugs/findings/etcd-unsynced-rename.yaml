# A member installs a snapshot, loses power, and restarts with its old database, which has the snapshot's index.
target: {name: etcd, version: 3.6.14, snapshot_count: 20, catch_up_entries: 10}
workload: {name: register, rate: 50}
nemeses: [{name: power, when: rotation, loses: all, interval: 250ms}]
await_recovery: 4s
nodes: 3
concurrency: 15
time: 12s
settle: 3s
seed: 2
