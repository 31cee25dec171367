"""Scenarios in plans. A scenario is a pytest function that is the load of a run (docs/scenarios.md).

`description.Scenario` names the test, `collecting` finds its target, and `nemeses` creates the faults that it asks for.
"""
