"""Plans the load of a run.

`fixed_load` sizes fixed arrivals.
"""
