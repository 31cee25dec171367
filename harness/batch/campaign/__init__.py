"""Campaigns, which test targets repeatedly with new seeds and random combinations of load and faults.

`runner` executes a campaign, `_recording` stores it, `_results` evaluates it, and `write_up` reports a failure.
"""
