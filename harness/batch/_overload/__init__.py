"""The search for a system's tipping point, which campaigns and `compare` share.

`subject` makes the plans, `readings` observes their runs, and `search` chooses the loads and triggers. Its result is a
`tipping_point`.
"""
