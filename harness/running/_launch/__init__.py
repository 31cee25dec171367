"""Takes an experiment to its verdict.

`run.launch` is the one way to start a run, and `run.execute` its usual use. `assessment` judges a recorded run,
including the `default_claims` that every target makes, and allows for the `clock_flaws` of real clusters and the
`fatal_refusals` of the simulator. Both leave only the `early_violations` standing. `weakened_checks` says what a
pass could not show.
"""
