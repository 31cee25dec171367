"""Finds out whether a test meant something else within its scenario than in the user's pytest session.

Its `parameters` are compared before it runs. The `variables` that it read, its fixtures and its markers are known only
afterwards, and the user's session compares them (`differences`).
"""
