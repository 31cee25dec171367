target:
  name: kv
  program:
    command:
    - /usr/bin/python3
    - -S
    - /srv/sample/server.py
    environment:
      SYSTEM: forgets
    folder: /srv/sample
    port: 8080
    client:
      command:
      - /usr/bin/python3
      - -S
      - /srv/sample/client.py
    count: 1
  scenario:
    folder: /srv/sample
    file: /srv/sample/test_kv.py
    test: test_crash
    config: /srv/sample/pytest.ini
    nodes: 3
    installed:
    - asyncio
    - anyio
    - pytest_mock
    - timeout
    - xdist
    - xdist.looponfail
    - hypothesispytest
    options:
      tbstyle: auto
cluster: sim
nodes: 1
first_node: 1
names:
- n1
regions: {}
workload: scenario
arrivals: sustained
value_size: 0
statements: null
concurrency: 10
nemeses: []
script: []
faults: []
fault_times: {}
time: 60s
timeout: 2s
settle: 5s
recovery: 0s
patience: null
extra_reads: true
systematic_crashes: true
served_min: 0.2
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
await_failovers: 0
extend: 0s
infer_leader: false
track_primary: true
reuse_disks: false
packages: []
