"""The story of a value that was acknowledged, and that a later read has missed.

accesses.py        the reads and writes of single keys in a history
missed.py          the write, the last read that returned its value, and the read that did not
journey.py         the messages that carried the value, and the nodes that it reached
copies.py          the copies of a value in a node's files, and what ended each
storage.py         what one node's files did with the value
causes.py          chooses the cause, by the rules of the next two
disk_causes.py     the rules for one node's files
replica_causes.py  the rules for the way between nodes
disk_steps.py      the steps in one node's files
telling.py         all steps
doubled.py         the story of a value that was returned twice
"""
