"""Runs the test commands that a target provides (`harness.contracts.command_suite`)."""
