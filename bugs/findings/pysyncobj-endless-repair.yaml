# A deposed leader returns with a long uncommitted log. Occasional stalls restart the repair of that log again and again.
target: {name: pysyncobj, version: 0.3.17, snapshot_count: 10000000}
cluster:
  {name: sim, latency_ms_min: 2, latency_ms_max: 10, sync_ms_min: 2, sync_ms_max: 10,
   stall_ms_min: 50, stall_ms_max: 300, stall_reads: 3000}
workload: {name: register, keys: 4, mix: {read: 15, write: 4, cas: 1}, rate: 50}
concurrency: 48
nemeses: [{name: partition, when: failover, interval: 500ms}]
nodes: 3
time: 24s
timeout: 1s
await_recovery: 8s
extend: 48s
settle: 120s
seed: 1
