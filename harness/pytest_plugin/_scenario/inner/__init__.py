"""The process in which a scenario runs, next to the nodes. It imports as little of the harness as it can."""
