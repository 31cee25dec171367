"""The process in which a scenario runs, next to the nodes. It imports as little of the harness as it can.

`__main__` starts pytest with the plugin in `session`, and `connection` reaches the harness.
"""
