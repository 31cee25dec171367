"""The clusters on which a target's nodes run. Each implements `harness.contracts.cluster.Cluster`.

The clusters are `sim`, `supervised`, `process`, `docker`, `ssh` and `maelstrom`. The real ones share `linux`. `doctor`
finds out which of them work on this machine.
"""
