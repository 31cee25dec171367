system: Redis
title: The last second of acknowledged writes is lost when the server loses power
found_by: Redis's own documentation
links: [https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/]
story: >-
  A server with an append-only file acknowledges writes immediately, and by default syncs the file once a second. A
  power loss discards the writes acknowledged since the last sync.
plan:
  target: {name: redis, sync: everysec}
  workload: {name: set, keys: 1, rate: 50, mix: {add: 1, read: 0}}
  nemeses: [{name: power, interval: 3s}]
  nodes: 1
  time: 8s
  settle: 2s
  expect: [set-final]
shows_as: [lost]
broken: {version: "7.0"}  # the installed version
repaired: {version: "7.0", plan: {target: {name: redis, sync: always}}}
seeds: 1
seconds: 3
control: {passed: 30}
