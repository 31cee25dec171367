# The class needs a method for each operation of its workload. Choose the workload that fits your server:
#
#   workload    methods                              claim
#   read-write  write(key, value), read(key)         linearizable: each read returns the latest write
#   register    those, and cas(key, old, new)        linearizable
#   set         add(key, value), read(key)           set-full: each added value stays in the set
#   queue       enqueue(key, value), dequeue(key)    total-queue: no value is lost, in whatever order they arrive
#
# `splitbrain docs target-file#operations` has more workloads, and the result of each operation.
client: {python: client.py:Client, workloads: [read-write]}
claims: [linearizable]
