system: etcd
title: Two holders of a lock overwrite each other's writes
found_by: Jepsen, 2020
links: [https://jepsen.io/analyses/etcd-3.4.3, https://etcd.io/blog/2020/jepsen-343-results/]
story: >-
  A lock is released when its lease expires, even if its holder is only slow or partitioned. The holder does not notice,
  and keeps writing while another client holds the lock. To make the lock safe, send the lock's revision with each write
  as a fencing token, and reject writes with an outdated token.
plan:
  target: {name: etcd, fencing: false}
  workload: fenced-lock
  nodes: 1
  time: 6s
  expect: [fencing]
shows_as: [fencing]
broken: {version: 3.4.16, package: {conda: etcd, version: 3.4.16}}
repaired: {version: 3.4.16, plan: {target: {name: etcd, fencing: true}}}
seeds: 1
seconds: 4
control: {passed: 30}
