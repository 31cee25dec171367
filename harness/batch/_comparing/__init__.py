"""The parts of a comparison, from its contenders to its advice.

1. `contenders` and `conditions` prepare the plans. `plans` adds partitions to those that say nothing about faults.
2. `comparison` runs one and measures it. `rules` says what consistent means, and `evidence` whether the run tested it.
3. `extra_runs` yields the experiments that the plan left out, and `tipping` those that find the highest loads.
4. `all_runs` selects the experiment for each figure, `pooling` computes the figure, and `assessment` labels the target.
5. `advice` recommends targets at their `prices`, and `cells` formats the figures.

With several workloads, `cities` makes the default plan, there are no extra runs, and `examples` gives the advice.

Results travel in the form of `compare --json`. Read them through `figure.Figure` and `finding.Finding`, which keep
what was not measured apart from zero, and what was not tested apart from what held.
"""
