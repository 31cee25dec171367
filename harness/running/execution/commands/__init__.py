"""The execution of a target's own test commands (`harness.contracts.command_suite`)."""
