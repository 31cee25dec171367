"""Derives diagnostics and result files from a finished run.

`outcome.Outcome` is the result, and `default_claims` judges what every target claims. `heal_failures`, `node_errors`
and `likely_mistakes` diagnose problems. `explanation` and `maelstrom_store` define further files.
"""
