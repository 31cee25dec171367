system: Redis
title: A lock expires while its holder is still working, and a second client acquires it
found_by: Martin Kleppmann, 2016
links: [https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html]
story: >-
  A lock must expire, or a crashed client would hold it forever. If the holder is delayed until the lock has expired, a
  second client can acquire the lock while the first is still working. In this plan, a short outage of the server causes
  the delay.
plan:
  target: {name: redis, lock: 500ms}
  workload: {name: lock, keys: 20, rate: 50}
  nemeses: [{name: kill, interval: 2s}]
  nodes: 1
  time: 8s
  expect: [linearizable]
shows_as: [linearizable]
broken: {version: "7.0"}  # the installed version
repaired: {version: "7.0", plan: {target: {name: redis, lock: 1h}}}
seeds: 1
seconds: 3
control: {passed: 30}
