"""Targets that a plan describes itself, instead of naming a plugin.

`target_files` reads and creates them, and `target_paths` follows their files when a run is moved.
"""
