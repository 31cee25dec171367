"""What commands print: safe standard streams, the results of runs, and progress lines.

Read `output` first, through which all text passes. It is the only module here that does not load Rich.
`show.draw` prints the outline of a result.
"""
