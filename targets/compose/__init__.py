"""Targets that a Docker Compose file describes."""
