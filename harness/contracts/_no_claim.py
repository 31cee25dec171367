"""Every run needs a claim, even one that only measures. Reports must not present its pass as a guarantee."""

NO_CLAIM = {"availability": {"min": 0}}
"""The expectation of a target that claims nothing. No run can violate it."""
