"""Finds refusals whose reason the history contradicts, such as "insufficient funds" for a full account.

`reasons` recognizes the refusals that describe the state, and `results` adds the wrong ones to a checker's result. The
checks are in `fenced_locks`, `inserts` and `quantities`. No later event can excuse what they report, so they also apply
during a run. The Rust core checks the refusals of registers, mutexes, semaphores and queues.
"""
