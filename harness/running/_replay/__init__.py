"""Replays a simulated run, to capture its messages or the state of its nodes at a given time."""
