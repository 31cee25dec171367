"""Builds a validated plan from files and options, and resolves the plan into an experiment with its plugins.

`plan.Plan` holds the settings, `_reading` reads them, and `_resolving` creates the plugins. `plan_file`, `inputs` and
`command_line` record how to repeat a run.
"""
