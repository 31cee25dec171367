"""The options that commands share.

`options` and `batch_options` declare them, and `plan_from_options` turns their values into a plan.
"""
