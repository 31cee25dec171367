"""Runs a command in a Linux container, as if it ran on the user's machine (the *host*).

The controller moves into the container as a whole, because it needs the nodes' kernel: it traces their processes, dials
their addresses and shares directories with them.

`launch.run` is the entry point. It reads the `project`'s settings, builds the `image`, chooses the container's
`privileges` and what it is `sharing` with the host, and holds a `session` with the programs in `inside`. `moving`
decides when one of splitbrain's own commands starts again in a container.
"""
