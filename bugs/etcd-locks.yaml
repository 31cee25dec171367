system: etcd
title: Holders of a lock overwrite each other's work
found_by: Jepsen, 2020
links: [https://jepsen.io/analyses/etcd-3.4.3, https://etcd.io/blog/2020/jepsen-343-results/]
story: >-
  A lock goes when its lease ends, also when its holder is only slow or cut off. The holder does not notice, and
  goes on writing while another has the lock. It is safe if each write carries the revision of its lock, and those
  with an older one than the last are refused.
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
