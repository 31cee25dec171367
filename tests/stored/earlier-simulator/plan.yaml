target: raft
cluster:
  name: sim
  programs: true
nodes: 1
first_node: 1
workload:
  name: register
  keys: 1
  rate: 20
concurrency: 1
nemeses: []
faults: []
fault_times: {}
time: 500ms
timeout: 2s
settle: 0s
seed: 7
load_seed: null
expect: []
budget:
  check: 60s
  memory: 4294967296
stop_on_violation: false
keep_quorum: false
watchdog: false
packages: []
