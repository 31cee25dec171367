"""Executes tasks in other processes and on other machines.

`machines` selects a pool (`worker_processes` or `ray_pool`), and `parallel` runs tasks. `budget` limits their time,
with the `estimates` of what a run will cost. `cpu_time` counts what they and this process have used.
"""
