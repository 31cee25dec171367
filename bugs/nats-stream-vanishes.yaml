system: NATS JetStream
title: A whole stream disappears after all servers are killed
found_by: Jepsen, 2025
links: [https://github.com/nats-io/nats-server/issues/6888, https://github.com/nats-io/nats-server/pull/5946]
story: >-
  The servers are killed soon after a stream is created. After the restart, they treat the log entry that created the
  stream as uncommitted. The next cluster leader therefore has no record of the stream. All servers delete the stream,
  although every message had been synced to disk.
plan:
  target: {name: nats, sync: always}
  workload: {name: set, keys: 1, rate: 10, mix: {add: 1, read: 0}}
  nemeses: [{name: kill, targets: all, interval: 3s}]
  nodes: 3
  time: 15s
shows_as: [lost]
broken: {version: 2.10.20, package: {go: github.com/nats-io/nats-server/v2, version: 2.10.20}}
repaired: {version: 2.10.23, package: {go: github.com/nats-io/nats-server/v2, version: 2.10.23}}
seeds: 2
seconds: 16
control: {passed: 30}
