system: Redis with Sentinel
title: Two clients hold the same lock after a failover
found_by: Redis's own documentation
links: [https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/, https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html]
story: >-
  A lock is one key of a primary, as Redis's manual shows it first. Replicas get it a moment later, and never if the
  primary is cut off: the one that Sentinel promotes then gives the lock to another client, while the first still
  holds it. Here the lock does not expire before its holder releases it.
plan:
  target: {name: redis, lock: 1h}
  workload: {name: lock, keys: 100, rate: 50}
  nemeses: [{name: partition, targets: primaries, interval: 8s}]
  nodes: 3
  time: 20s
  expect: [linearizable]
shows_as: [linearizable]
broken: {version: "7.0"}  # the installed one
repaired: {version: "7.0", plan: {target: {name: redis, lock: 1h, copies: 1}}}
seeds: 1
seconds: 4
control: {passed: 30}
