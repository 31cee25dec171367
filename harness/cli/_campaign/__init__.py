"""The terminal interface of `splitbrain campaign`.

`campaign` executes the command. `progress`, `table` and `page` present it.
"""
