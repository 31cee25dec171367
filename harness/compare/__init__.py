"""`splitbrain compare`, which measures several targets under the same load and faults, and advises a choice.

There is one method, for one workload or several. Each target runs the load once without faults, and then once for each
side of its cluster, which is cut off. A target is recommended only if it kept the workload's rule in all those runs,
and one of them cut off its primary.

1. `method` conducts the experiment. Read this module first.
2. `contenders` and `plans` prepare the plan of each run.
3. `runs` computes a run's figures, with `measure` for the data and `evidence` for the service.
4. `findings` labels a target from all its runs, by the `rules`. `advice` chooses among the targets.
5. `view` makes the one outline of all views, and `exports` the CSV and the frame of operations.

Results travel in the form of `compare --json`. Read them through `rules.Figure` and `rules.Finding`, which keep what
was not measured apart from zero, and what was not tested apart from what held.
"""
