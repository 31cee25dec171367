"""Observes the nodes during a run: their exits, health, logs, assertions, replicas, traffic and use of resources.

A run uses `monitors.Monitors`, `watchdog.Watchdog`, `quotas`, `traffic`, `contacts` and `replicas.compare_replicas`.
"""
