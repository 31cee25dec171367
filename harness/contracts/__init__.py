"""Types shared by all parts of a test: operations, histories, errors, and the interfaces of targets, workloads,
nemeses, checkers and clusters.

Plugins implement `target`, `client`, `workload`, `nemesis`, `checker` or `cluster`, and `plugins` finds them. They
exchange the types of `operation`, `history`, `faults`, `claims`, `verdict` and `errors`.
"""
