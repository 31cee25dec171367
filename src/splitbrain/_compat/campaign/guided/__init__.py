"""Guided search, a released strategy for `run_campaign`. The `campaign` command does not use it."""
