claims:
  - {id: orders, target: ./suite.yaml, workload: commands, nemeses: [], time: 1s, settle: 0s, seeds: 8, expect: exit-codes}
