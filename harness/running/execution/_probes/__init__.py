"""Measures whether a system recovers: asks it the same questions before and after the faults.

`probes.Probes` is the entry point. `baseline` and `counting` compare the nodes that serve a workload's probe, and
`continuing` compares the load. They record a `Shortfall` for each difference, which the rule for a pass reads.
"""
