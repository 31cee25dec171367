"""What the runs of a target cost, in counted work that repeats exactly, and the size of run that follows from it."""
