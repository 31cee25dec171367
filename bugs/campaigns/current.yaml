- system: etcd
  version: "3.6.14"
  arguments: etcd@3.6.14
  passed: 12
  failed: 0
  unanswered: 0
- system: hashicorp/raft
  version: "1.7.3"
  arguments: hashicorp-raft
  passed: 12
  failed: 0
  unanswered: 0
- system: Kafka
  version: "4.4.0"
  arguments: kafka
  passed: 7
  failed: 1
  unanswered: 0
  finding: >-
    After two kills, and two steps of all clocks back by an hour, no broker accepts messages within a minute. With steps
    of 20 to 45 s, the same plan passes. The cause was not traced.
- system: MariaDB
  version: "10.11"
  arguments: mariadb
  passed: 10
  failed: 0
  unanswered: 0
- system: MariaDB with Galera
  version: "10.11"
  arguments: galera
  passed: 10
  failed: 0
  unanswered: 2
- system: MongoDB
  version: "4.2.10"
  arguments: mongodb
  passed: 12
  failed: 0
  unanswered: 0
- system: NATS JetStream
  version: "2.15.1"
  arguments: nats@2.15.1
  passed: 12
  failed: 0
  unanswered: 0
- system: PostgreSQL
  version: "15"
  arguments: postgresql
  passed: 12
  failed: 0
  unanswered: 0
- system: PySyncObj
  version: "0.3.17"
  arguments: pysyncobj@0.3.17
  passed: 12
  failed: 0
  unanswered: 0
- system: RabbitMQ
  version: "3.10.8"
  arguments: rabbitmq
  passed: 6
  failed: 0
  unanswered: 1
  errors: 1
  finding: In one run, a member that was removed between partitions cannot be added again.
- system: Redis with Sentinel
  version: "7.0"
  arguments: redis
  passed: 12
  failed: 0
  unanswered: 0
- system: ZooKeeper
  version: "3.8.0"
  arguments: zookeeper
  passed: 10
  failed: 2
  unanswered: 0
  finding: In both failures, a power loss damages the first snapshot.
