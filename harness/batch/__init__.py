"""Batches of runs in parallel worker processes: gates, campaigns, selftests, comparisons and shrinking.

Commands enter through `_gate`, `campaign`, `_selftest`, `_comparing`, `_shrink`, `explain`, `_verify` and `published`,
which share `_workers`, `_judged_runs`, `_known_failures` and `_causes`. `_python_api` has `splitbrain.run`.
"""
