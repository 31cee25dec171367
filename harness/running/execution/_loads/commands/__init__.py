"""Runs the test commands that a target provides (`harness.contracts._load.command_suite`).

`load.CommandLoad` makes them the load, and `suite.SuiteRun` takes them through the phases of a run.
"""
