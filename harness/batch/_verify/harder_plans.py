# mypy: disallow-any-explicit
"""The plans with which half of a fix may still fail, after the reduced plan has passed.

A change often only moves a defect: behind more data, behind a second fault that must coincide with the first, into
state that a restart forgets, or into a race that needs more clients.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing import reliable_plans
from splitbrain.harness.batch._reducing.smaller_runs import with_keys
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.faults.description import installed_description
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.planning.variations import variation

LONGER = 4
"""The factor by which the load of the recorded run grows. Its run then costs about as much as all the others here."""

_SECOND_FAULTS = 4
"""The number of times that a second fault comes during a load, so that some of them overlap with the first."""

_RESTARTS_RUNS, _RESTART = 2, "50ms"
"""A restart must fall into the window of the defect, and leave time for requests. Each run has several."""

_CROWD, _CROWDED_RUNS = 24, 2
"""The clients of the search's smaller crowd. A race that three runs of four show then escapes once in sixteen times."""


def with_longer_load(reduced: Plan, recorded: Plan) -> Plan:
    """Returns the recorded plan with a longer load, and only the types of fault that the failure needs.

    Scripted faults move to the end of the load, so that they meet more data. Other faults go on throughout.
    """
    plan = reliable_plans.with_families(recorded, reduced.families)
    added_s = (LONGER - 1) * plan.time
    script = [entry.model_copy(update={"at": round(entry.at + added_s, 3)}) for entry in plan.script]
    return plan.model_copy(update={"script": script, "faults": [], "time": round(plan.time + added_s, 3)})


def with_more_clients(reduced: Plan, failure: KnownFailure) -> Iterator[Plan]:
    """Yields variations of a plan without faults that have more clients, more keys and more requests a second.

    A race has no fault to repeat or to combine. A claim about time gets none, because a system may rightly be slower.
    """
    busier = reliable_plans.with_busier_load(reduced)
    if busier is None or reduced.families or Expectation.parse(failure.expect).measures_time:
        return
    plan = busier.model_copy(update={"concurrency": max(reduced.concurrency, _CROWD)})
    if isinstance(keys := getattr(resolve(reduced).workload, "keys", None), int):
        plan = with_keys(plan, LONGER * keys)
    yield from (variation(plan, number) for number in range(_CROWDED_RUNS))


def with_second_faults(reduced: Plan, failure: KnownFailure, families: Collection[str]) -> Iterator[Plan]:
    """Yields the reduced plan together with each of some types of fault, if the violated claim covers both.

    A claim about time gets none, because two faults at once may rightly stop a system.
    """
    claims = [claim for claim in resolve(reduced).offer.claims if claim.id == failure.claim]
    claims = [claim for claim in claims if not claim.expect.measures_time]
    interval = format_duration(round(reduced.time / (2 * _SECOND_FAULTS), 3))  # a pause follows each fault
    for family in families:
        is_covered = any(claim.speaks_for(reduced.workload.name, [*reduced.families, family]) for claim in claims)
        has_enough_nodes = reduced.nodes >= installed_description(family).nodes_min
        if is_covered and has_enough_nodes and family not in reduced.families:
            yield _with_fault(reduced, PluginSpec(name=family, options={"interval": interval}))
            if family == "kill":
                yield from _with_restarts(reduced, interval)


def _with_restarts(reduced: Plan, interval: str) -> Iterator[Plan]:
    """Yields variations in which the nodes that the scripted faults name are also killed, and restarted at once.

    The load is busier, because the restarts leave it only a part of the defect's window.
    """
    targets = (entry.options.get("targets") for entry in reduced.script)
    if nodes := sorted({node for named in targets if isinstance(named, list) for node in named}):
        restarts = PluginSpec(name="kill", options={"interval": interval, "lasts": _RESTART, "targets": nodes})
        plan = _with_fault(reliable_plans.with_busier_load(reduced) or reduced, restarts)
        yield from (variation(plan, number) for number in range(_RESTARTS_RUNS))


def _with_fault(plan: Plan, nemesis: PluginSpec) -> Plan:
    return plan.model_copy(update={"nemeses": [*plan.nemeses, nemesis], "faults": []})
