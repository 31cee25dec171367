# The server is killed in its second compaction, before it has removed the result of the first.
target: bad.yaml
workload: {name: read-write, rate: 100, mix: {read: 2, write: 1, delete: 1}}
time: 4s
settle: 0s
seed: 1
script:
  - {at: 1s, lasts: 100ms, operator: {commands: [compact]}}
  - {at: 1.9s, lasts: 50ms, kill: {trigger: {point: "after-rename *.seg, after-append *.seg.tmp"}}}
  - {at: 2s, lasts: 100ms, operator: {commands: [compact]}}
