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
- system: MariaDB
  version: "10.11"
  arguments: mariadb
  passed: 10
  failed: 0
  unanswered: 0
- system: PySyncObj
  version: "0.3.17"
  arguments: pysyncobj@0.3.17
  passed: 12
  failed: 0
  unanswered: 0
- system: Redis with Sentinel
  version: "7.0"
  arguments: redis
  passed: 12
  failed: 0
  unanswered: 0
