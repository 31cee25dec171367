"""The parts of a comparison: its contenders, their runs, the figures of each region, and the pooling of seeds."""
