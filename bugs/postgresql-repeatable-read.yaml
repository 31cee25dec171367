system: PostgreSQL
title: Transactions at REPEATABLE READ modify rows that concurrent transactions have read
found_by: Martin Kleppmann, 2014; Jepsen, 2020
links: [https://github.com/ept/hermitage, https://jepsen.io/analyses/postgresql-12.3]
story: >-
  At REPEATABLE READ, PostgreSQL gives each transaction a snapshot, but does not lock the rows that a transaction reads.
  Two transactions can therefore miss each other's writes (write skew). Common definitions of repeatable read forbid
  write skew, and the SQL standard is ambiguous.
plan:
  target: {name: postgresql, isolation: repeatable-read}
  workload: {name: append, keys: 3, rate: 200}
  nodes: 1
  time: 4s
  expect: [repeatable-read]
shows_as: [G2-item]
broken: {version: "15", package: {conda: postgresql, version: "15"}}
repaired: {version: "15", plan: {target: {name: postgresql, isolation: serializable}}}
seeds: 1
seconds: 6
control: {passed: 30}
