"""The options that commands share.

`options` and `batch_options` declare them, and `plan_from_options` turns their values into a plan. `run_argument`
finds the latest run, `synonyms` translates guessed words, and `usage_errors` prints what was wrong.
"""
