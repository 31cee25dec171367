"""What the harness, targets and checkers agree on about loads.

Each module concerns one feature: test commands (`command_suite`), `learning`, fixed `arrivals` and `own_faults`.
"""
