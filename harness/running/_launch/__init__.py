"""Takes an experiment to its verdict.

`run` executes and judges a run.
"""
