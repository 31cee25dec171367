"""Fault injection on Linux, shared by all real clusters: nftables, signals, clocks, and cleanup records.

These modules do not depend on how a node was created. The `docker` cluster, for example, applies them from the host to
the processes and bridges of its containers.

`cluster` and `node` have the base classes, `capabilities` and `network` the faults, and `agent` the process that
injects them. `ledger` and `undo` record what must be cleaned up.
"""
