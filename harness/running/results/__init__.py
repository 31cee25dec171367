"""Derives diagnostics and result files from a finished run.

`outcome.Outcome` is the result. `heal_failures`, `node_errors` and `likely_mistakes` diagnose problems.
`explanation` and `maelstrom_store` define further files.
"""
