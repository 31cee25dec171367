name: rq
compose: compose.yaml
spare: [tests]
test:
  - {name: load, node: tests, command: python3 tests.py load, when: once, indeterminate: [3]}
  - {name: all-ran, node: tests, command: python3 tests.py check, when: final}
test_timeout: 1h  # longer than PATIENCE_S of the fixed version
