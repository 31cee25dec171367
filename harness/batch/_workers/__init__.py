"""Executes tasks in other processes and on other machines.

`machines` selects a pool (`worker_processes` or `ray_pool`), `parallel` runs tasks, and `spending` limits their time.
`cpu_time` counts what they and this process have used.
"""
