"""Executes the load of a run.

`load_phase` combines it with the faults.
"""
