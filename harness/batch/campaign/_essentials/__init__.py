"""The essentials: the short list of work without which `splitbrain test` does not pass.

`checklist` derives the list from what the system was seen to do, `plans` has the runs for it, and `work` executes them.
`evidence` says from the record what is done, and `essential` has the type that the record stores.
"""
