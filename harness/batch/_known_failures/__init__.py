"""Recognizes a failure in other runs, for campaigns, gates, `shrink`, `explain` and `verify`.

`identity` defines the same failure, `known_failure` reads one from a run, and `attempts` runs plans to find it again.
`objections` says why a run without the failure may still be no evidence of a fix.
"""
