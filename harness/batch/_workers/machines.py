"""Selection of the worker pool for a command: local CPUs or a Ray cluster."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from splitbrain.harness.batch._workers.parallel import processors
from splitbrain.harness.batch._workers.worker_processes import Pool, WorkerPool
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning.plan import Plan


def workers(ray: str | None, jobs: int | None, plans: Sequence[Plan]) -> tuple[int, Callable[[int], Pool]]:
    """Returns the number of parallel runs and a factory for the worker pool.

    The number of parallel runs is `jobs`, and defaults to the CPU count. `ray` is the address of a Ray cluster. `plans`
    are examples of the plans that will run.

    Raises `UsageError` if the Ray cluster cannot execute these plans, and `ClusterError` if the Ray cluster is
    unreachable.
    """
    if ray is None:
        return jobs or processors(), WorkerPool
    if real := next((plan.cluster.name for plan in plans if plan.cluster.name != "sim"), None):
        raise UsageError(f"--ray is for simulated runs only: runs on the {real} cluster execute locally, one at a time")
    from splitbrain.harness.batch._workers import ray_pool

    ray_pool.connect(ray)
    parts = ray_pool.same_everywhere(plans)
    return jobs or ray_pool.processors(), partial(ray_pool.RayPool, parts=parts)
