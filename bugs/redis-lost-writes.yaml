system: Redis with Sentinel
title: Acknowledged writes are lost after a primary is partitioned
found_by: Kyle Kingsbury, 2013
links: [https://aphyr.com/posts/283-call-me-maybe-redis, https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/]
story: >-
  A primary acknowledges writes before it replicates them, even while it is isolated. Meanwhile, Sentinel promotes
  another server. The old primary then becomes a replica and discards its unreplicated writes. A client that waits for a
  replica with `WAIT` does not count such writes as successful. However, Redis documents `WAIT` as best effort.
plan:
  target: redis
  workload: {name: set, keys: 2, rate: 20, mix: {add: 1, read: 0}}
  nemeses: [{name: partition, targets: primaries, interval: 8s}]
  nodes: 3
  time: 20s
  settle: 15s
  expect: [set-final]
shows_as: [lost]
broken: {version: "7.0"}  # the installed version
repaired: {version: "7.0", plan: {target: {name: redis, copies: 1}}}
seeds: 1
seconds: 5
control: {passed: 30}
