"""Targets defined by a target file. The file describes how to start a program and how to send requests to it.

`fields` validates a file, and `target` builds its target. Compose files share `described.Described`.
"""
