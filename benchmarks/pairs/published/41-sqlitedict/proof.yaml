# The server is killed after it has acknowledged a write that is still in the queue of the library's thread.
target: bad.yaml
workload: {name: read-write, rate: 100, keys: 5}
time: 4s
settle: 1s
recovery: 5s
seed: 1
nemeses: [{name: kill, interval: 300ms, lasts: 50ms, aim: unsynced-reply}]
