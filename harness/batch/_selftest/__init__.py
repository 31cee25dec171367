"""`splitbrain selftest`, in which planted bugs must be found and correct stores must pass.

`selftest` runs the trials of each store, `default_gate` gives its claims to the gate, and `scorecard` has the results.
"""
