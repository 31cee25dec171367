"""The record of a campaign.

`record` reads and appends to the file, and `run_summary` reduces a run to its line.
"""
