"""Capacities in the simulators.

`limits` combines them with faults, in both simulators. `stores` is the virtual CPU of a Python store; that of a real
program is in the supervisor.
"""
