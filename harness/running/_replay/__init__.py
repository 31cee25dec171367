"""Replays a simulated run, to capture its messages or the state of its nodes at a given time.

`replay_until` and `asking` make replays. `differences` and `traces` explain why one diverged.
`disk_log` reads the nodes' disk calls in one. `exporting` and `importing` move a run to another machine.
"""
