- system: etcd
  version: 3.6.14
  arguments: etcd@3.6.14 --nodes 3 --time 10s
  passed: 180
  failed: 0
  unanswered: 20
- system: NATS JetStream
  version: 2.15.1
  arguments: nats@2.15.1 --nodes 3 --time 16s
  passed: 167
  failed: 0
  unanswered: 33
- system: Redis with Sentinel
  version: 8.8.0
  arguments: redis@8.8.0 --nodes 3 --time 12s
  passed: 181
  failed: 0
  unanswered: 19
- system: PySyncObj
  version: 0.3.17
  arguments: pysyncobj@0.3.17 --nodes 3 --time 12s
  passed: 191
  failed: 0
  unanswered: 9
- system: PostgreSQL
  version: "18.6"
  arguments: postgresql@18.6 --nodes 3 --time 8s
  passed: 157
  failed: 0
  unanswered: 43
- system: Apache ZooKeeper
  version: 3.10.0
  arguments: zookeeper@3.10.0 --nodes 3 --time 12s
  passed: 101
  failed: 0
  unanswered: 97
  errors: 2
  finding: >-
    No run with a power loss passed. In both errors, and in another run that was examined, a server fails to restart
    (`No snapshot found, but there are log entries`), because ZooKeeper does not sync its first snapshot. On a real
    machine, the power would have to fail before the operating system writes the file back, within about 30 s.
    `bugs/findings/zookeeper-unsynced-snapshot.yaml` shows it with seed 1. Not yet reported upstream.
- system: hashicorp/raft
  version: 1.7.3
  arguments: hashicorp-raft
  passed: 193
  failed: 1
  unanswered: 6
  finding: >-
    A leader that was paused applies a write that no other node has, in place of a committed one. Its log matches a
    published race, in which a heartbeat raises the term of a leader that is appending an entry
    (<https://github.com/hashicorp/raft/issues/695>).
- system: Apache Kafka
  version: 4.4.0
  arguments: kafka --nodes 3 --time 16s
  passed: 184
  failed: 0
  unanswered: 16
- system: RabbitMQ
  version: 4.2.5
  arguments: rabbitmq@4.2.5 --nodes 3 --time 20s
  passed: 150
  failed: 0
  unanswered: 50
