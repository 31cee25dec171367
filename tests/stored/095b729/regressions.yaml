claims:
  - {id: regression-linearizable, target: {name: quorum, n: 3, r: 2, w: 2}, plan: regressions/regression-linearizable.yaml, expect: linearizable, seeds: 2}
