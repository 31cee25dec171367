# mypy: disallow-any-explicit
"""The traits that a load can have beyond small writes. Each reaches code that small writes never execute."""

from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.drafts import in_bytes
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.schedule import MEDIUM_VALUES
from splitbrain.harness.search.space import SearchSpace

LARGE_VALUES, DELETIONS = "large values", "deletions"

KILOBYTES = "values of several kilobytes"
"""The trait that replaces large values if a system refuses those."""

LARGE_SIZE = "140KB"
"""The least size of a large value. Buffers, and the limits of lines and of frames, often end at 64 or 128 KiB."""


def of_plan(plan: Plan) -> tuple[str, ...]:
    mix = plan.workload.options.get("mix")
    deletes = isinstance(mix, dict) and bool(mix.get("delete"))
    is_large = plan.value_size >= in_bytes(LARGE_SIZE)
    is_medium = not is_large and plan.value_size >= in_bytes(MEDIUM_VALUES[-1])
    return (LARGE_VALUES,) * is_large + (KILOBYTES,) * is_medium + (DELETIONS,) * deletes


def expressible(space: SearchSpace) -> tuple[str, ...]:
    """Returns the traits that the target's clients can send. The system may still refuse them."""
    deletes = any(workload in space.regimes for workload in space.deletions)
    return (LARGE_VALUES,) * bool(space.large_values) + (DELETIONS,) * deletes


def accepted(space: SearchSpace, profile: Profile, workload: str) -> tuple[str, ...]:
    """Returns the traits with which a workload is known to work."""
    working = {LARGE_VALUES: profile.large_values, KILOBYTES: profile.size_limits, DELETIONS: space.deletions}
    return tuple(trait for trait, workloads in working.items() if workload in workloads)
