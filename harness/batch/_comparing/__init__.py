"""The parts of a comparison: its contenders, their runs, the figures of each region, and the pooling of seeds.

`contenders` and `conditions` prepare the plans, `comparison` runs them, and `cells` formats the figures.
"""
