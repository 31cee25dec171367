"""The story of a failure: what happened to the value, the ID, the test or the node that it concerns.

A story is a selection of facts by heuristics, and never affects a verdict. It names a likely cause only if its subject
connects that cause to the failure. Faults and losses that are merely near in time are listed apart.

telling.py    `Stories`, which the terminal, the reports, gates and pytest use
steps.py      a story, and its lines of text
records.py    what a run has recorded
calls.py      the exchanges, each with the faults that hit it
restarts.py   what a node did just before it stopped, and just after it started again
file_work.py  a series of disk calls in words
crashes.py    the story of a node that crashed
leaders.py    the changes of leader
damage.py     the damage inside a file that its node has not repaired
counters.py   the story of a counter
operations.py the story of a few operations that contradict each other, such as a cycle
value/        the story of a value that a read has missed, or returned twice

The story of a failed test or assertion:

requests.py   puts it together
request_causes.py  the rules that connect a fault or another request to the ID
clues.py      the IDs, other values and words of a failure
mentions.py   the calls that mean an ID, and not just the same number
tasks.py      the calls that a node made for one task
patterns.py   the repeats and races among the mentions
omissions.py  the request that other IDs got, and this one did not
selection.py  the calls that are worth a line
asides.py     the faults and logged errors between those calls
"""
