"""Refuses a claim that no run could decide, because its checker does not suit the workload or the target.

`refusal` has the checks that commands make before any run. `rule` decides, with the help of `operations` and
`sample`. `origins` finds the line of a claim. Stored runs are exempt, so that they can still be judged and replayed.
"""
