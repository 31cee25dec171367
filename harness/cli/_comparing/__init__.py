"""The terminal interface of `splitbrain compare`.

`compare` executes the command. `cap_table` and `csv_rows` present its figures.
"""
