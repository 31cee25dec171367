"""Measures a target before a campaign searches it.

`stored_profiles` returns the `profile` of each target. If the record has none, `measuring` makes the runs for it.
"""
