"""Campaigns, which test targets repeatedly with new seeds and varying combinations of load and faults.

Read `phases` first, which has the order of the work. `runner` executes the plans that `harness.search` chooses, and
`results` computes the failures and the verdict from the campaign's record. `summary` has the outline of the result.
"""
