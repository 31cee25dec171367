"""What the progress lines of commands have in common.

`time_left` describes the share of the work that is done, and estimates the time for the rest.
"""
