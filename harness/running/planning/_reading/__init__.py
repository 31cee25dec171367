"""Reads plans as users write them.

`documents` parses YAML with positions, `spellings` reads a plugin, and `overriding` merges in the command line.
"""
