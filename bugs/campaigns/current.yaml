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
- system: MariaDB
  version: 10.11.19
  arguments: mariadb --time 10s
  passed: 177
  failed: 0
  unanswered: 19
  errors: 4
  finding: >-
    After a power loss the server does not start again, because InnoDB finds corrupted pages or fails an assertion. One
    thread writes a page while another is in `fdatasync` on the same file. `fil_space_t::flush_low` then marks the file
    as synced, and the next checkpoint discards the redo log for a page that is not on disk. The simulator runs InnoDB
    without native AIO; this was not tried on real hardware. Not yet reported upstream.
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
    No run with a power loss passed. In both errors, and in another run that was examined, a server does not start again
    (`No snapshot found, but there are log entries`): ZooKeeper does not sync its first snapshot. On a real machine that
    needs a power loss before the operating system has written the file. Not yet reported upstream.
- system: hashicorp/raft
  version: 1.7.3
  arguments: hashicorp-raft
  passed: 193
  failed: 1
  unanswered: 6
  finding: >-
    A leader that was paused applies a write that no other node has, in place of a committed one. Its log fits a
    published race, in which a heartbeat raises the term of a leader that is appending an entry
    (<https://github.com/hashicorp/raft/issues/695>).
- system: MariaDB with Galera
  version: 10.11.19
  arguments: galera --nodes 3 --time 12s
  passed: 139
  failed: 2
  unanswered: 59
  finding: >-
    Both runs lose acknowledged writes. In one, two nodes commit a write while the third is cut off, and then lose
    power. The cluster forms again with the state of the third, and the node that has the write aborts (`Reversing
    history`) and is given that older state. Jepsen reports losses under crashes and partitions, too
    (<https://jepsen.io/blog/2026-03-16-mariadb-galera-cluster-12.1.2>). In the other, a node that lost power rolls back
    committed transactions, and differs from its peers from then on: as with MariaDB alone, a checkpoint had passed
    pages that were not synced. Most runs without an answer have a pause, during which no node answers.
- system: Apache Kafka
  version: 4.4.0
  arguments: kafka --nodes 3 --time 16s
  passed: 184
  failed: 0
  unanswered: 16
- system: MongoDB
  version: 8.3.7
  arguments: mongodb@8.3.7 --nodes 3 --time 12s
  passed: 164
  failed: 2
  unanswered: 34
  finding: >-
    Both failures were false alarms: a simulated wait did not follow a jump of the wall clock. That is corrected, and
    neither plan fails any more.
- system: RabbitMQ
  version: 4.2.5
  arguments: rabbitmq@4.2.5 --nodes 3 --time 20s
  passed: 150
  failed: 0
  unanswered: 50
