system: Redis
title: The last second of acknowledged writes is lost when the server loses power
found_by: Redis's own documentation
links: [https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/]
story: >-
  A server with an append-only file acknowledges writes at once, and by default syncs the file only once a second.
  What it acknowledged since the last sync is gone when it loses power.
plan:
  target: {name: redis, sync: everysec}
  workload: {name: set, keys: 1, rate: 50, mix: {add: 1, read: 0}}
  nemeses: [{name: power, interval: 3s}]
  nodes: 1
  time: 8s
  settle: 2s
  expect: [set-final]
shows_as: [lost]
broken: {version: "7.0"}  # the installed one
repaired: {version: "7.0", plan: {target: {name: redis, sync: always}}}
seeds: 1
seconds: 3
control: {passed: 30}
