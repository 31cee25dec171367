"""`splitbrain gate`, which checks a file of claims over many runs and returns one verdict for a CI job.

`claims_file` and `baseline` read the input, `gate_scheduler` runs the cases, and `conclusion` and `answer` give the
result. Campaigns also execute their runs through `judged_run`.
"""
