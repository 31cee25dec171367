system: MongoDB
title: A standalone server loses journaled writes when it is killed
found_by: splitbrain
status: possibly the same as SERVER-139311
links: []
story: >-
  With `j: true`, a write must be in the journal on disk before it is acknowledged. A standalone server sends its reply
  first, and writes and syncs the journal afterwards, as `strace` shows. A kill between the two loses the write; no power
  loss is needed. bugs/mongodb-standalone-kill.py reproduces the bug without the simulator, with MongoDB's own driver. It
  kills the server right after 40 acknowledged writes. Each of five kills lost writes: four lost one, and one lost 39.
  With `transaction_sync=(enabled=true)`, WiredTiger syncs every commit itself, and none of five kills lost a write.
plan:
  target:
    name: mongodb-standalone
    program: &server
      count: 1
      command: mongod --bind_ip {address} --nounixsocket --dbpath {data} --wiredTigerCacheSizeGB 0.25
      client: {mongodb: {write_concern: majority, journal: true}}
      variants:
        transaction-sync:
          command: >-
            mongod --bind_ip {address} --nounixsocket --dbpath {data} --wiredTigerCacheSizeGB 0.25
            --wiredTigerEngineConfigString 'transaction_sync=(enabled=true)'
  workload: {name: set, keys: 1, rate: 10, mix: {add: 1, read: 0}}
  nemeses: [{name: exchange-kill, callers: clients, sides: callee, interval: 2s}]
  time: 16s
  expect: [set-final]
shows_as: [lost]
broken: {version: 8.3.7, package: {conda: mongodb, version: 8.3.7}}
repaired: {version: 8.3.7, plan: {target: {name: mongodb-standalone, program: *server, variant: transaction-sync}}}
seeds: 1
seconds: 15
