"""Selects, runs and times the tests of this repository. CONTRIBUTING.md describes the make targets that use it."""
