target:
  name: db
  program:
    command:
    - sh
    - /srv/sample/start-postgresql.sh
    environment:
      PATH: /usr/bin:/bin
    unprivileged: true
    folder: /srv/sample
    port: 5432
    client:
      postgresql:
        password: ${secret:/srv/sample/db.yaml#client.postgresql.password.1}
        accepted:
          entry:
            tls: false
            database: null
            is_scarce: false
            inherits_transactions: false
          layout:
            own_database: false
            text_type: TEXT
            created_on: one
          routing:
            to: own
            writers:
            - n1
            reports_role: true
            replicated: false
          forms:
            levels:
              serializable:
                begin:
                - BEGIN ISOLATION LEVEL SERIALIZABLE
                reported: serializable
                has_status: true
                alone:
                  setup: []
                  prefix: 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; '
              repeatable-read:
                begin:
                - BEGIN ISOLATION LEVEL REPEATABLE READ
                reported: repeatable-read
                has_status: true
                alone:
                  setup: []
                  prefix: 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; '
              read-committed:
                begin:
                - BEGIN ISOLATION LEVEL READ COMMITTED
                reported: read-committed
                has_status: true
                alone:
                  setup: []
                  prefix: ''
              read-uncommitted:
                begin:
                - BEGIN ISOLATION LEVEL READ UNCOMMITTED
                reported: read-uncommitted
                has_status: true
                alone:
                  setup: []
                  prefix: 'SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED; '
            upsert: ON CONFLICT (id) DO UPDATE SET
            concat: CONCAT
            commit_tag: COMMIT
            workloads:
            - append
            - txn
            - register
            - bank
            - set
            - long-fork
            - exclusive-inserts
            refused: {}
            varied:
              pauses: ''
              index-reads: ''
              range-reads: ''
              predicate-reads: ''
              for-update: FOR UPDATE
              for-share: FOR SHARE
              update-insert: ''
              insert-update: ON CONFLICT (id) DO NOTHING
              merge: ''
            wrong: {}
          holders:
            readable:
            - - n1
              - 5432
            unread: {}
            read_only: []
            replica_level: null
            never_diverge: false
          safety:
            replication: none
            loses_at: null
            setting: ''
            corrupts: false
            awaits_standby: false
    reuse_disks: true
    count: 1
cluster: sim
nodes: 1
first_node: 1
names:
- n1
regions: {}
workload:
  name: append
  rate: 15.0
arrivals: sustained
value_size: 0
statements: null
concurrency: 3
nemeses:
- name: kill
  interval: 1s
script: []
faults: []
fault_times: {}
time: 2s
timeout: 2s
settle: 1s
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
