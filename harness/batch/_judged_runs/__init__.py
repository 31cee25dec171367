"""Executes one run of a gate or a campaign in a worker process (`judged_run`).

`severity` measures how bad its violations are, and `unclaimed` finds those that no expectation covers.
"""
