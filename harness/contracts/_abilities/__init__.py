"""The protocols of abilities that only some clusters have.

A cluster may report `changes`, replace `containers`, fill `volumes`, spare `probes`, count `contacts`, or have
`simulated_disks`.
"""
