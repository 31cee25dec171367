"""The programs in the launcher's container.

`keeper` is its first process, and connects the others to the launcher. `runner` runs the user's command, and
`docker_relay` is installed as `docker`. `owners` gives the user the files that root has made.
"""
