target: multi-leader
cluster: sim
nodes: 3
first_node: 1
names: []
regions: {}
workload:
  name: register
  rate: 20.0
arrivals: fixed
value_size: 0
concurrency: 45
nemeses:
- name: partition
  interval: 500ms
script: []
faults: []
fault_times: {}
time: 2s
timeout: 2s
settle: 5s
recovery: 0s
seed: 1
load_seed: null
branch: null
expect: []
skip: []
budget:
  check: 60s
  memory: 4294967296
quotas:
  log: 200MB
  disk: 4GB
  files: 500000
  processes: 4000
  spin: 45s
  cpu: null
stop_on_violation: false
keep_quorum: false
watchdog: false
await_recovery: 0s
extend: 0s
infer_leader: false
reuse_disks: false
packages: []
