system: Redis with Sentinel
title: Acknowledged writes are lost after a primary was cut off
found_by: Kyle Kingsbury, 2013
links: [https://aphyr.com/posts/283-call-me-maybe-redis, https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/]
story: >-
  A primary acknowledges writes before its replicas have them, and goes on doing so when it is cut off from all others.
  Sentinel has meanwhile made another server primary; the old one becomes its replica and drops what it alone had.
  Clients that wait for a replica (`WAIT`) do not take such writes for done; Redis calls that a best effort.
plan:
  target: redis
  workload: {name: set, keys: 2, rate: 20, mix: {add: 1, read: 0}}
  nemeses: [{name: partition, targets: primaries, interval: 8s}]
  nodes: 3
  time: 20s
  settle: 15s
  expect: [set-final]
shows_as: [lost]
broken: {version: "7.0"}  # the installed one
repaired: {version: "7.0", plan: {target: {name: redis, copies: 1}}}
seeds: 1
seconds: 5
control: {passed: 30}
