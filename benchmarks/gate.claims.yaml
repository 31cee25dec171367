# Twenty claims about the bundled stores, sized for a pull request. benchmarks/interfaces.py times them.
defaults: {time: 10s, settle: 3s, seeds: 3, nemeses: [{name: partition, interval: 2s}]}
claims:
  - {id: raft-linearizable, target: raft, expect: linearizable, nemeses: [{name: partition, interval: 2s}, {name: kill, interval: 3s}]}
  - {id: raft-keeps-writes, target: raft, expect: {lost_writes: 0}, nemeses: [{name: partition, interval: 2s}, {name: kill, interval: 3s}]}
  - {id: raft-serializable, target: raft, workload: append, expect: strict-serializable}
  - {id: paxos-linearizable, target: paxos, expect: linearizable}
  - {id: paxos-keeps-writes, target: paxos, expect: {lost_writes: 0}}
  - {id: quorum-linearizable, target: quorum, workload: read-write, expect: linearizable}
  - {id: sync-replicas-linearizable, target: sync-replicas, expect: linearizable}
  - {id: primary-backup-linearizable, target: primary-backup, expect: linearizable}
  - {id: async-replica-loses, target: async-replica, expect: {not: linearizable}}
  - {id: multi-leader-available, target: multi-leader, expect: {availability: {min: 0.999}}}
  - {id: multi-leader-converges, target: multi-leader, expect: {converges: {within: 5s}}}
  - {id: multi-leader-loses, target: multi-leader, expect: {not: linearizable}}
  - {id: cache-available, target: cache, workload: catalog, expect: {availability: {min: 0.5}}, nemeses: [{name: packet, interval: 2s}]}
  - {id: outbox-once, target: outbox, workload: orders, expect: exactly_once}
  - {id: dynamo-keeps, target: dynamo, workload: siblings, expect: siblings}
  - {id: crdt-keeps, target: crdt, workload: set, expect: set-full}
  - {id: crdt-counts, target: crdt, workload: counter, expect: counter-final}
  - {id: sharded-serializable, target: sharded, workload: append, expect: strict-serializable}
  - {id: shop-never-oversells, target: shop, workload: shop, expect: no_oversell}
  - {id: raft-never-oversells, target: raft, workload: checkout, expect: no_oversell}
