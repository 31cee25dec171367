claims:
  - {id: small-quorum, target: {name: quorum, n: 3, r: 1, w: 1}, nodes: 3, time: 1s, seed: 0, workload: {name: read-write, rate: 20}, nemeses: [partition], expect: linearizable}
