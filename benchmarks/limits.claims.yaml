# Eight known limits of the bundled stores, with every default. benchmarks/gate.py times them.
claims:
  - {id: async-replica-stale, target: async-replica, nemeses: [partition, kill], expect: {not: linearizable}}
  - {id: sloppy-quorum-stale, target: sloppy-quorum, nemeses: [partition], expect: {not: linearizable}}
  - {id: small-quorum-stale, target: {name: quorum, n: 3, r: 1, w: 1}, nemeses: [partition], expect: {not: linearizable}}
  - {id: multi-leader-stale, target: multi-leader, nemeses: [partition], expect: {not: linearizable}}
  - {id: cache-stale, target: cache, nemeses: [partition], expect: {not: linearizable}}
  - {id: multi-leader-oversells, target: multi-leader, workload: checkout, nemeses: [partition], expect: {not: no_oversell}}
  - id: sync-replicas-unavailable
    target: sync-replicas
    nemeses: [partition]
    expect: {not: {availability: {min: 0.99, side: majority}}}
  - id: raft-minority-unserved
    target: raft
    nemeses: [partition]
    expect: {not: {availability: {min: 0.5, side: minority}}}
