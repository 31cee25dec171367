"""Plans the load of a run.

`offer` says which loads a target can run, `fixed_load` sizes fixed arrivals, and `scenario` describes a test.
"""
