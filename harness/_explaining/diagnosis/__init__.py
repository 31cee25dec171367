"""What the cluster knows about the circumstances of a violation, in sentences.

The terminal, the report and `splitbrain logs` all show these sentences. They state facts, and do not claim a cause.

selection.py    chooses the waits that concern a violation; its story chooses the losses
disk_losses.py  which file lost what, and whether it was ever synced
waits.py        which process waited on which connection, since when, and with what timeout
"""
