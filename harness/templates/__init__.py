"""Templates for `splitbrain new target`.

Each language has the same HTTP server, client and fault tests. `tcp` and `job_queue` are the other kinds of system.
"""
