# mypy: disallow-any-explicit
"""The default plan of a comparison with several workloads: two cities, and one cut of the link between them."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

from splitbrain.harness.batch._comparing import evidence, plans
from splitbrain.harness.batch._comparing.comparison import judged_on_something
from splitbrain.harness.batch._comparing.wording import listed
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.system import System
from splitbrain.harness.running.planning._regions import Region, Regions
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning._script.entries import Entry
from splitbrain.harness.running.planning.plan import Plan

_BRANCH, _HEAD_OFFICE, _ROUND_TRIP = "Hyderabad", "London", "120ms"

_BEFORE_S, _CUT_S, _AFTER_S = 3.0, 10.0, 5.0
"""The cut outlasts the failover of every bundled store, and the time after it their recovery."""

_RATE = 50
"""At this rate, even the rare updates of `dns` reach both sides of the cut."""


class Cut(NamedTuple):
    """The plans with the cut, under their former keys, and a clause that says what happens."""

    plans: dict[str, Plan]
    words: str


def with_cut(written: Mapping[str, Plan], stated: Collection[str]) -> Cut:
    """Gives all plans the same cut. `stated` names the fields that the user has set. Raises `UsageError`.

    If the user has set regions, the smallest is cut off. If the user has set the time, the cut is scaled to it.
    """
    contenders = {key: resolve(judged_on_something(plan)) for key, plan in written.items()}
    for key, contender in contenders.items():
        if reason := plans.obstacle(contender):
            raise UsageError(f"{key}: no city can be cut off, because {reason}; choose other faults with --nemesis")
    before_s = max(_BEFORE_S, *map(plans.forming_s, contenders.values()))
    usual_s = before_s + _CUT_S + _AFTER_S
    time_s = next(iter(written.values())).time if "time" in stated else usual_s
    at_s, lasts_s = (round(seconds * time_s / usual_s, 3) for seconds in (before_s, _CUT_S))
    completed, words = {}, ""
    for key, plan in written.items():
        regions = plan.regions or _two_cities(contenders[key].system)
        sizes = resolve(judged_on_something(plan.model_copy(update={"regions": regions}))).layout.regions
        if len(sizes) < 2:
            raise UsageError(f"{key}: no city can be cut off, because the plan has only one region")
        remote, *others = sorted(sizes, key=lambda name: len(sizes[name]))
        script = [Entry.of("partition", {"targets": [remote]}, at_s=at_s, lasts_s=lasts_s)]
        cut = plan.model_copy(update={"regions": regions, "script": script, "time": time_s})
        completed[key] = cut if "rate" in plan.workload.options else plans.with_options(cut, {"rate": _RATE})
        words = f"{remote} was cut off from {listed(others, 'and')} for {lasts_s:g} s"
    return Cut(completed, words)


def _two_cities(system: System) -> Regions:
    """Gives the branch a minority of each replicated role: the first nodes, which often begin as the leaders."""
    branch = [node for nodes in evidence.replicated(system) for node in nodes[: max((len(nodes) - 1) // 2, 1)]]
    return {
        _BRANCH: Region.model_validate({"nodes": branch, "round_trip": {_HEAD_OFFICE: _ROUND_TRIP}}),
        _HEAD_OFFICE: Region.model_validate({"nodes": [node for node in system.names if node not in branch]}),
    }
