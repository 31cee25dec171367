# Nodes that only sleep, while a final command waits for WAIT_S virtual seconds.
roles:
  idler: {count: 4, command: sleep 1000000}
test_timeout: 7d
test:
  - {name: load, command: "true", when: once}
  - {command: "sleep ${WAIT_S:-100}", when: final}
