"""The field `script` of a plan: faults at given times.

entries.py   the syntax of an entry
layout.py    writes each entry on one line
nodes.py     finds the nodes that an entry names
draws.py     repeats the random parameters of an earlier run
nemeses.py   the nemesis that injects the entries of one family
recording.py describes the faults of a run as entries
trimming.py  removes the entries that a shorter load does not reach
"""
