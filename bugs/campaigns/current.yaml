- system: etcd
  version: 3.6.14
  arguments: etcd@3.6.14
  passed: 18
  failed: 6
  unanswered: 1
  finding: In all six failures, a power loss reverted the rename of a snapshot; see [other findings](#other-findings).
- system: NATS JetStream
  version: 2.15.1
  arguments: nats@2.15.1
  passed: 25
  failed: 0
  unanswered: 0
- system: Redis with Sentinel
  version: 7.0.15
  arguments: redis
  passed: 25
  failed: 0
  unanswered: 0
- system: hashicorp/raft
  version: 1.7.3
  arguments: hashicorp-raft
  passed: 25
  failed: 0
  unanswered: 0
