"""The regions of a plan.

`regions` validates the field and computes the layout. `region_names` resolves regions in the options of faults.
"""
