"""What earlier releases offered and splitbrain no longer uses, so that programs written against them keep working.

`imports` resolves old import paths, and the other modules hold the superseded definitions. Only
`splitbrain/__init__.py` imports this package, to install the import finder.
"""
