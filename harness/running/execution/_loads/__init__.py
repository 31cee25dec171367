"""Executes the load of a run.

`load` has the interface, which `clients`, `commands`, `scenario` and `api` implement. `load_phase` adds the faults.
"""
