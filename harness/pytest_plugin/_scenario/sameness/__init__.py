"""Finds out whether a test meant something else within its scenario than in the user's pytest session.

The scenario records its `parameters`, the `variables` that it read, its fixtures and its markers. The user's session
looks for `differences`, and decides whether they put the result in doubt (`confirmation`).
"""
