"""Turns a plan into its plugins.

`experiment.resolve` creates all of them, and `factories.make` a single one. `earlier_runs` adapts an experiment to
what the stored run of another version did.
"""
