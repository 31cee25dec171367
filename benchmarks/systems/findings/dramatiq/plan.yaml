# Replies from Redis to the workers are lost, and each time the connection is reset.
target: dramatiq.yaml
workload: {name: set, rate: 10, keys: 1}
concurrency: 1
nemeses:
  - {name: exchange, callers: [worker], behaviours: [lose-reply], endings: [reset], interval: 200ms}
time: 8s
seed: 1
