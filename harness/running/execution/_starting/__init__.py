"""Starts the system of an experiment.

`admission` checks the machine, `installing` provides the packages, and `running_system` brings the system up.
"""
