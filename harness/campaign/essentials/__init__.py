"""The checklist: the work without which a search does not pass.

`checklist` derives the essentials from what a system was seen to do, `plans` plans their runs, and `rounds` repeats
that until they are done. `standing` says from a campaign's record what is missing, also of the claims and faults that
the command names (`harness.search.demands`). `harness.search.evidence` decides what a run has done.
"""
