"""Finds refusals whose reason the history contradicts, such as "the lock is held" for a free lock.

`reasons` recognizes the refusals that describe the state, and `results` adds the wrong ones to a checker's result. The
rules are in `locks`, `quantities` and `rivals`. No later event can excuse what they report, so they also apply during a
run. The Rust core checks the refusals of registers and queues.
"""
