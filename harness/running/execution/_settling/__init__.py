"""The wait between the last heal and the reads that count as final.

`patience` is the time that every run allows. `deadline_reads` fills the plan's `settle` time, and `final_rounds`
then repeats the final reads while `awaited` finds that the system has not settled. `waited` puts the time into
the violations. `surviving_primary` makes sure that a primary which has taken over is read.
"""
