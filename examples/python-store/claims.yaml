defaults: {target: mystore, workload: read-write, time: 8s, seeds: 2}
claims:
  - {id: latest-value, nemeses: [{name: partition, interval: 2s}], expect: linearizable}
  - {id: survives-kills, nemeses: [{name: kill, interval: 2s}], expect: linearizable}
  - {id: needs-its-first-node, nemeses: [{name: partition, interval: 2s}], expect: {not: {availability: {min: 0.99}}}}
