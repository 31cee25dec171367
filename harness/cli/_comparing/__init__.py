"""The terminal interface of `splitbrain compare`.

`compare` executes the command. `answer`, `cap_table` (for `--verbose` and Markdown) and `csv_rows` present it.
"""
