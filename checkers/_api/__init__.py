"""Checks the history of the workload `api`. `operations` describes that history."""
