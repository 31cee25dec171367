"""Finds out by experiment how to use the resources of an API."""
