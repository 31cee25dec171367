"""The phase between the last heal and the final reads.

`deadline_reads` fills the plan's `settle` time, and `settling` then waits for slow replicas.
"""
