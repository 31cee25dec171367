system: PostgreSQL
title: Transactions at REPEATABLE READ change what others have read
found_by: Martin Kleppmann, 2014; Jepsen, 2020
links: [https://github.com/ept/hermitage, https://jepsen.io/analyses/postgresql-12.3]
story: >-
  At REPEATABLE READ, PostgreSQL gives a transaction a snapshot, and lets others change what it has read. So two
  transactions can each miss what the other writes, which common definitions of repeatable read forbid; the SQL
  standard can be read either way.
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
