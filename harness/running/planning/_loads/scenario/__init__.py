"""Scenarios in plans. A scenario is a pytest function that is the load of a run (docs/scenarios.md)."""
