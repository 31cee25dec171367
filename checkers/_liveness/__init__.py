"""Measurements that the checkers of liveness and time share."""
