"""The results of a campaign, computed from its record.

`findings` offers the failures, the claims and the verdict. Each other module supplies one part of them.
"""
