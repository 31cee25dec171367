"""Runs the test commands that a target provides (`harness.contracts._load.command_suite`)."""
