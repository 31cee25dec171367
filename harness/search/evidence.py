# mypy: disallow-any-explicit
"""Says which items of the checklist some runs have done.

A fault counts only if it took effect at the item's place, in a run that passed. The pass rule ensures that the
system served requests in that run, and recovered. The items that name no place (`demands`) need less.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.abilities import CLIENTS
from splitbrain.harness.contracts.aimed_faults import is_in_start
from splitbrain.harness.search.candidates import Outcome, outcomes
from splitbrain.harness.search.deployment_schedules import VARIANTS_IN_WORDS
from splitbrain.harness.search.experiments import Disturbance, PlaceKind
from splitbrain.harness.search.record import Essential
from splitbrain.harness.search.recorded_run import Run

_SWEEPS = ("crash-points", "lost-replies", "lost-requests")


def is_done(essential: Essential, runs: Sequence[Run]) -> bool:
    return hits_needed(essential, runs) == 0


def hits_needed(essential: Essential, runs: Sequence[Run]) -> int:
    """Returns how many more hits an essential needs. A sweep needs none once it has hit all that it has seen."""
    runs = [run for run in runs if essential.target in ("", run.target) and essential.workload in ("", run.workload)]
    if essential.kind in ("judged", "injected"):
        return int(not any(_meets_demand(essential, run) for run in runs))
    hits: Counter[Disturbance] = Counter()
    for run in runs:
        hits.update(_judged_hits(essential, run))
    if essential.kind in _SWEEPS and hits and all(hits.values()):
        return 0
    return max(essential.times - hits.total(), 0)


def has_place(essential: Essential, runs: Iterable[Run]) -> bool:
    """Returns whether a run has shown a place at which the essential is possible, whatever its verdict."""
    counts = (count for run in runs if run.attempt for count in run.attempt.faults)
    return any(_is_instance(essential, count.disturbance) for count in counts)


def has_hit(essential: Essential, runs: Iterable[Run]) -> bool:
    """Returns whether a run has hit such a place, whatever its verdict."""
    counts = (count for run in runs if run.attempt for count in run.attempt.faults)
    return any(count.times and _is_instance(essential, count.disturbance) for count in counts)


def _meets_demand(demand: Essential, run: Run) -> bool:
    """A first run without faults judges nothing, or a campaign could pass before a claim has met any."""
    if demand.family and demand.family not in run.applied:
        return False
    if demand.kind == "injected":
        return (bool(run.applied) or run.has_own_faults) and (run.is_decided or not run.claims)
    if run.is_in_vain or (run.is_measuring and not (run.failures or (run.applied and run.verdict is Verdict.PASS))):
        return False
    return run.verdicts.get(demand.claim) in (Verdict.PASS, Verdict.FAIL) if demand.claim else run.is_decided


def _judged_hits(essential: Essential, run: Run) -> dict[Disturbance, int]:
    """Returns how often a passing run has hit each place of an essential that it has seen."""
    if run.verdict is not Verdict.PASS or not set(essential.traits).issubset(run.traits):
        return {}
    held = (experiment for experiment, outcome in outcomes(run) if outcome is Outcome.PASSED)
    judged = {experiment.disturbance for experiment in held if essential.claim in ("", experiment.claim)}
    seen = {count.disturbance: count.times for count in run.attempt.faults} if run.attempt else dict.fromkeys(judged, 1)
    return {fault: times for fault, times in seen.items() if _is_instance(essential, fault)} if judged else {}


def _is_instance(essential: Essential, disturbance: Disturbance) -> bool:
    family, variant, place = disturbance
    has_role = not essential.role or essential.role in place.roles
    has_variant = variant == essential.variant or not (essential.variant or variant in VARIANTS_IN_WORDS)
    if family != essential.family or not has_variant:
        return False
    match essential.kind:
        case "first-runs":
            return False
        case "crash-points":
            return place.kind is PlaceKind.CRASH_POINT and has_role and not is_in_start(place.name)
        case "lost-replies" | "lost-requests":
            return place.kind is PlaceKind.REQUEST and place.role != CLIENTS
    # A sweep counts each hit twice: at its own place, and at the role.
    return has_role and not place.is_swept
