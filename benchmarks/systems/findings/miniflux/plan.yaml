# Concurrent requests, without a fault.
target: miniflux.yaml
workload: api
time: 3s
seed: 1
