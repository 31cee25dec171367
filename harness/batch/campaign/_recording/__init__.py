"""The record of a campaign.

`record` reads and appends to the file, whose main entries are those of `run` and `call`. `run_summary` reduces a run to
its entry, and `run_log` records the runs of one invocation.
"""
