target:
  name: sample
  compose:
    folder: /srv/sample
    files:
    - /srv/sample/compose.yaml
    test:
    - command:
      - sh
      - -c
      - test -n "$DB_PASSWORD"
      when: final
      node: db
    services:
      db:
        image: sha256:615733ed857737eb60085efbd4717248d91825e83f4e50ff26eeddfc50ef7d32
        source: oci-archive:/srv/sample/tiny.tar
        argv:
        - sleep
        - '1000'
        env:
          PATH: /usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
          HOSTNAME: db
          HOME: /root
          DB_PASSWORD: ${secret:/srv/sample/compose.yaml#services.db.environment.DB_PASSWORD.1}
cluster: sim
nodes: 1
first_node: 1
names:
- db
workload: commands
concurrency: 10
nemeses:
- name: kill
  interval: 1s
faults: []
fault_times: {}
time: 4s
timeout: 2s
settle: 5s
seed: 1
load_seed: null
expect: []
budget:
  check: 60s
  memory: 4294967296
stop_on_violation: false
keep_quorum: false
watchdog: false
await_recovery: 0s
extend: 0s
infer_leader: false
packages: []
