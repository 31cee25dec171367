"""Evaluation of recorded histories: verdicts on claims, fault coverage, and counterexamples.

`judge` gives the verdicts, under `_pass_rule`. `witness` and `messages` show the evidence. Checkers share `answers` and
`partition_sides`.
"""
