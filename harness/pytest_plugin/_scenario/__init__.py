"""The pytest side of scenarios, which are the tests that use the `system` fixture (docs/scenarios.md).

Two pytest sessions take part. The user's session (`outer`) sets up no fixture of a scenario. It turns the marker into a
plan (`planning`), has a worker process execute the run (`worker`), and shows the result. Within that run, a second
session (`inner`) collects the test again and executes it. Only JSON passes between the two.
`plugin_choice` and `passed_options` make the second session like the first, and `sameness` finds what still differs.
"""
