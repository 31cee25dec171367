"""The terminal interface of `splitbrain campaign`.

`campaign` executes the command. `progress`, `summary`, `table` (for `--verbose`) and `page` present it.
"""
