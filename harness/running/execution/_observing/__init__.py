"""Observes the nodes during a run: their exits, health, logs, assertions, replicas, traffic and use of resources."""
