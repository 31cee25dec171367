system: Redis
title: A lock expires while its holder still works, and a second client gets it
found_by: Martin Kleppmann, 2016
links: [https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html]
story: >-
  A lock has to expire, or a client that crashes would hold it for ever. A holder that is delayed for longer than that,
  here because the server is down for a moment, goes on while another client gets the lock.
plan:
  target: {name: redis, lock: 500ms}
  workload: {name: lock, keys: 20, rate: 50}
  nemeses: [{name: kill, interval: 2s}]
  nodes: 1
  time: 8s
  expect: [linearizable]
shows_as: [linearizable]
broken: {version: "7.0"}  # the installed one
repaired: {version: "7.0", plan: {target: {name: redis, lock: 1h}}}
seeds: 1
seconds: 3
control: {passed: 30}
