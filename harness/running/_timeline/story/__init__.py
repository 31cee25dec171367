"""The story of an application's failure: the few exchanges that concern the ID which the failure names.

A story is a selection of facts by heuristics. It never affects a verdict, and it does not prove a cause.

clues.py      the IDs, other values and words of a failure
calls.py      the exchanges, each with the faults that hit it
mentions.py   the calls that mean an ID, and not just the same number
tasks.py      the calls that a node made for one task
patterns.py   the repeats and races among the mentions
omissions.py  the request that other IDs got, and this one did not
selection.py  the calls that are worth a line
asides.py     the faults and logged errors between those calls
steps.py      a story, and its lines of text
telling.py    `Stories`, which the report, the terminal and pytest use
"""
