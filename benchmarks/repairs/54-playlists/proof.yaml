target: target.yaml
workload: cart
time: 4s
script: [{at: 500ms, lasts: 100ms, kill: {trigger: {point: after-rename playlists.journal}}}]
settle: 1s
seed: 1
