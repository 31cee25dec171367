"""The story of a violation: the few recorded steps that concern its subject, told backwards from the proof.

A story states only what was recorded, and never blames a fault. It says that something did not happen only if a
complete record shows that, and never because a search for a value found nothing.

telling.py        `Stories`, which collects the steps, and keeps those that fit a screen
steps.py          a story and its steps

What a violation concerns:

subject.py        the value, the ID or the operations of its proof
clues.py          the possible IDs in its message
differences.py    the value in which the copies of its proof differ

What the run has recorded about that subject:

records.py        the faults, exchanges, disk calls and log lines of a run
calls.py          the exchanges, each with the fault that hit it
trail.py          the calls that concern the subject
case.py           the subject with its trail, its nodes, and the faults to tell of
copies.py         the copies of a value in a node's files
storage.py        the files of a node that was stopped, with those copies

The steps:

proof_steps.py    the operations of the proof
fault_steps.py    the faults
loss_steps.py     what faults did to files
disk_steps.py     what a node wrote, synced, removed and opened again
race_steps.py     the calls that acted on outdated data
message_steps.py  the calls that went wrong, and the usual ones
holder_steps.py   the calls that passed a missed value by
comparison.py     the stage that usually follows one of those calls
log_steps.py      the log lines

The words are in `call_steps.py` and `quoting.py` for a call, `disk_work.py` for disk calls, `fault_names.py` for
faults, and `words.py`.
"""
