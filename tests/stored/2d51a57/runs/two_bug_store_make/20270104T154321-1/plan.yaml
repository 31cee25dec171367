target:
  name: two_bug_store:make
  bugs:
  - volatile
  - invents
cluster: sim
nodes: 1
first_node: 1
names: []
regions: {}
workload:
  name: read-write
  keys: 5
  rate: 20
arrivals: sustained
value_size: 0
statements: null
concurrency: 2
nemeses: []
script:
- {at: 1s, lasts: 300ms, kill: {targets: [n1]}}
faults: []
fault_times: {}
time: 3s
timeout: 2s
settle: 200ms
recovery: 1s
patience: 1s
extra_reads: true
systematic_crashes: true
served_min: 0.2
seed: 1
load_seed: null
branch: null
expect:
- linearizable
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
await_failovers: 0
extend: 0s
infer_leader: false
track_primary: true
reuse_disks: false
packages: []
