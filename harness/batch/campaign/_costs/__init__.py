"""What the runs of a target cost, in counted work that repeats exactly, and the size of run that follows from it.

`counting` derives a `model.Costs` from a run, and `sizing` limits a plan.
"""
