system: etcd
title: A watch goes back in time after its member was cut off for a while
found_by: etcd's own robustness tests, 2023
links: [https://github.com/etcd-io/etcd/issues/15271]
story: >-
  A member that missed too much is sent a snapshot instead of the log. It then takes each of its watches for as old as
  it was when it began, and reports again what it had reported long before: clients that keep a copy of the data, as
  Kubernetes does, go back to old values.
plan:
  target: {name: etcd, snapshot_count: 20, catch_up_entries: 10}
  workload: watch
  nemeses: [{name: partition, interval: 2s}]
  nodes: 3
  time: 8s
  settle: 2s
shows_as: [went-back]
broken: {version: 3.4.16, package: {conda: etcd, version: 3.4.16}}
repaired: {version: 3.6.14, package: {go: go.etcd.io/etcd/server/v3, version: 3.6.14, name: etcd}}
seeds: 1
seconds: 8
control: {passed: 30}
