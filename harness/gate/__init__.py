"""`splitbrain gate`, which checks a file of claims over many runs and returns one verdict for a CI job.

Read `scheduler` first, which runs the cases of a `claims_file`. `case` decides the verdict of each, and `document`
that of the whole gate, which `outline` puts into words. README.md describes the design.
"""
