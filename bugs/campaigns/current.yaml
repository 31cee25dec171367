- system: etcd
  version: 3.6.14
  arguments: etcd@3.6.14
  passed: 22
  failed: 2
  unanswered: 1
  finding: In both failures, a power loss reverted the rename of a snapshot.
- system: hashicorp/raft
  version: 1.7.3
  arguments: hashicorp-raft
  passed: 25
  failed: 0
  unanswered: 0
- system: Kafka
  version: 4.4.0
  arguments: kafka
  passed: 25
  failed: 0
  unanswered: 0
- system: MariaDB
  version: 10.11.19
  arguments: mariadb
  passed: 22
  failed: 3
  unanswered: 0
  finding: In each failure, InnoDB finds corrupted data after a power loss.
- system: MariaDB with Galera
  version: 10.11.19
  arguments: galera
  passed: 16
  failed: 7
  unanswered: 2
  finding: >-
    In each failure, a node cannot restart after a power loss. Five have a corrupted `tc.log`, and the other two a
    corrupted InnoDB page.
- system: MongoDB
  version: 4.2.10
  arguments: mongodb
  passed: 25
  failed: 0
  unanswered: 0
- system: NATS JetStream
  version: 2.15.1
  arguments: nats@2.15.1
  passed: 24
  failed: 0
  unanswered: 1
- system: PostgreSQL
  version: "15.18"
  arguments: postgresql
  passed: 25
  failed: 0
  unanswered: 0
- system: PySyncObj
  version: 0.3.17
  arguments: pysyncobj@0.3.17
  passed: 22
  failed: 2
  unanswered: 1
  finding: >-
    In one failure, a follower does not catch up. In the other, deposed leaders serve their uncommitted writes, as in
    [pysyncobj-lost-success](#pysyncobj-lost-success).
- system: RabbitMQ
  version: 3.10.8
  arguments: rabbitmq
  passed: 15
  failed: 7
  unanswered: 1
  errors: 1
  finding: >-
    In each failure, a node exits while it restarts after a power loss. In the error, a removed replica does not rejoin
    after Mnesia has reported a partitioned database. The table omits seed 18, which was stopped after 11 CPU minutes:
    the nodes were so busy that virtual time hardly advanced.
- system: Redis with Sentinel
  version: 7.0.15
  arguments: redis
  passed: 25
  failed: 0
  unanswered: 0
- system: ZooKeeper
  version: 3.8.0
  arguments: zookeeper
  passed: 13
  failed: 12
  unanswered: 0
  finding: In each failure, a server cannot restart because a power loss reverted its epoch files or its first snapshot.
