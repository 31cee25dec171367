"""Adapts a target's clients to a run.

Each module adds one thing, such as the distance between regions, large values, or a thread for a blocking client.
"""
