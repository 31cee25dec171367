# fault-test.yaml
name: orders
compose: compose.yaml
spare: [tests]
test:
  - {name: place-orders, node: tests, command: python3 tests.py order, when: once, indeterminate: [3]}
  - {name: all-shipped, node: tests, command: python3 tests.py check, when: final}
