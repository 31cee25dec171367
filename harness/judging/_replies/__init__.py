"""Judges the replies that clients could not accept as results, and that checkers therefore take for lost ones.

`errors` finds such operations. `verdicts` makes a wrong answer a violation, and names the other replies beside a pass.
"""
