"""The last step of shrinking, which writes the faults of the smallest plan as a script."""

from __future__ import annotations

from splitbrain.harness.batch._known_failures.attempts import Attempts
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.planning.variations import timed

_LOADS, _LOADS_IN_REAL_TIME = 16, 3
"""The number of load seeds to try. A script rounds the times to milliseconds, which may change a run."""


def scripted(pool: Attempts, smallest: Plan) -> Plan:
    """Returns a failing plan with a script of the same faults. Returns `smallest` if no such plan fails."""
    seen = pool.last_failure
    if seen is None or seen.plan != smallest or not smallest.families:
        return smallest
    plan = timed(smallest, seen.faults)
    loads = _LOADS if plan.cluster.name == "sim" else _LOADS_IN_REAL_TIME
    seeds = dict.fromkeys([plan.load_seed, *range(loads - 1)])
    failing = pool.first_failure(plan.model_copy(update={"load_seed": seed}) for seed in seeds)
    return failing.plan if failing else smallest


def listed_faults(plan: Plan) -> list[str] | None:
    """Returns the IDs of the faults that a plan injects, or None if a schedule injects any number of them."""
    ids = plan.faults or list(plan.timed_faults)
    return ids if plan.faults or set(map(family_of, ids)) >= set(plan.families) else None
