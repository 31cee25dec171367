"""Waits for a system to settle after the faults, and measures whether it has recovered.

The system gets the same requests before and after the faults. Each difference is recorded as a `Shortfall`, which
the rule for a pass reads, and which a control run may then excuse (`harness.running.control`). Begin with `probes`.
"""
