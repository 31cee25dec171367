# The server loses power before its first snapshot has been written back, and does not start again.
target: {name: zookeeper, version: 3.10.0}
cluster: {name: sim, file_system: unordered}
workload: {name: set, rate: 20}
nemeses: [{name: power, loses: all}]
fault_times: {power-1: {at: 1s, lasts: 500ms}}
nodes: 1
time: 2s
settle: 2s
seed: 1
