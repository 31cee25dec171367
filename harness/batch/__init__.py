"""What all commands with many runs share: worker processes, budgets, and the results of runs.

Read `runner` first, which gives each job (`judged_run`) to a worker of the `pool` or of other `machines`.
`failure_identity` says when two runs show the same failure, and `evidence` says when runs count towards its fix.
"""
