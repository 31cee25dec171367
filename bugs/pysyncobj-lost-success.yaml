system: PySyncObj
title: A partitioned leader reports success for writes that are lost
found_by: splitbrain
status: not yet reported upstream
links: []
story: >-
  A former leader has unreplicated entries, and receives a snapshot in several chunks. The first chunk advances its
  commit index. The former leader therefore treats its own entries as committed, and reports success to the clients. The
  last chunk then replaces those entries. bugs/pysyncobj-lost-success.py reproduces the bug without the simulator.
plan:
  target: {name: pysyncobj, snapshot_count: 30, state_kb: 200}
  workload: {name: set, keys: 1, rate: 30}
  nemeses: [{name: partition, targets: primaries, interval: 4s}]
  nodes: 3
  time: 20s
  timeout: 15s
shows_as: [lost]
broken: {version: 0.3.17, package: {pypi: pysyncobj, version: 0.3.17, sha256: 8aaef68141714d556173778a51bcc4e221b6fd4c971dc1240f3ab4c0d2dfe765, modules: pysyncobj-0.3.17}}
repaired: {version: 0.3.17, plan: {target: {name: pysyncobj, snapshot_count: 100000}}}
seeds: 1
seconds: 10
