system: PostgreSQL
title: Serializable transactions miss each other's new rows
found_by: Jepsen, 2020
links: [https://jepsen.io/analyses/postgresql-12.3, https://www.postgresql.org/docs/release/12.4/]
story: >-
  A serializable transaction that looks for a row, while another inserts it and a third changes it, depends on the one
  that inserted it. PostgreSQL noted a dependency on the one that changed it instead, so cycles of transactions could
  commit. It takes no fault, only several transactions that want the same new rows.
plan:
  target: {name: postgresql, isolation: serializable}
  workload: {name: append, keys: 6, writes_per_key: 4, rate: 400}
  nodes: 1
  concurrency: 20
  time: 7s
shows_as: [G2-item]
broken: {version: "12.3", package: {conda: postgresql, version: "12.3"}}
repaired: {version: "15", package: {conda: postgresql, version: "15"}}
seeds: 3
seconds: 30
control: {passed: 30}
