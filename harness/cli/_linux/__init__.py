"""The command line of `harness._launcher`: the `linux` command, and `starting`, which other commands share with it."""
