"""Plans, executes, judges and replays a single run.

`planning` turns a plan into an experiment, `_launch` takes it to a verdict, and `run_directory` holds its files.
`_replay` and `_timeline` examine a stored run.
"""
