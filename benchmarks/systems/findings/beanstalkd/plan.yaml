# A kill each time that the server has removed a log file.
target: beanstalkd.yaml
workload: {name: queue, rate: 100, keys: 5}
concurrency: 1
nemeses:
  - {name: kill, interval: 500ms, trigger: {point: after-remove binlog.*}}
time: 10s
settle: 1s
seed: 1
