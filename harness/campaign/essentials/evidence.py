# mypy: disallow-any-explicit
"""Says which essentials the runs of a record have done.

A fault counts only if it took effect at the essential's place, in a run that passed. The pass rule ensures that the
system served requests in that run, and recovered.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.recording import record_of_build
from splitbrain.harness.contracts.abilities import CLIENTS
from splitbrain.harness.contracts.aimed_faults import is_in_start
from splitbrain.harness.documents.campaign import EssentialDocument
from splitbrain.harness.search.candidates import Outcome, outcomes
from splitbrain.harness.search.deployment_schedules import VARIANTS_IN_WORDS
from splitbrain.harness.search.experiments import Disturbance, PlaceKind
from splitbrain.harness.search.record import Essential, Record
from splitbrain.harness.search.recorded_run import Run

_SWEEPS = ("crash-points", "lost-replies", "lost-requests")


def essential_documents(record: Record, call: int) -> list[EssentialDocument]:
    """Returns the items of `essentials` in the JSON document of invocation number `call`."""
    essentials = record.calls[call].essentials if call < len(record.calls) else ()
    runs = counted_runs(record, call) if essentials else ()
    return [_document(essential, is_done(essential, runs)) for essential in essentials]


def _document(essential: Essential, done: bool) -> EssentialDocument:
    document: EssentialDocument = {
        "text": essential.text,
        "family": essential.family,
        "role": essential.role,
        "is_done": done,
        "obstacle": "" if done else essential.obstacle,  # the search may have done it later
    }
    return document | {"claim": essential.claim} if essential.claim else document


def are_essentials_done(record: Record, call: int) -> bool:
    """Returns whether no essential of invocation number `call` is missing."""
    return all(essential["is_done"] for essential in essential_documents(record, call))


def counted_runs(record: Record, call: int) -> list[Run]:
    """Returns the runs that count for an invocation: those of its build, and with its cluster and other options.

    A real cluster does not reveal a change of its programs. There, the list begins anew once it has had a result.
    """
    bounds = record.calls[call].bounds
    build = record_of_build(record, call).runs
    counted: list[Run] = []
    for number, invocation in enumerate(record.calls[: call + 1]):
        if invocation.bounds != bounds:
            continue
        counted += [run for run in build if run.call == number]
        if number < call and bounds.get("cluster", "sim") != "sim" and _has_result(invocation.essentials, counted):
            counted = []
    return counted


def _has_result(essentials: Iterable[Essential], runs: Sequence[Run]) -> bool:
    has_found_something = any(run.failures or run.is_unexplained_outage for run in runs)
    return has_found_something or all(is_done(essential, runs) for essential in essentials)


def is_done(essential: Essential, runs: Sequence[Run]) -> bool:
    return hits_needed(essential, runs) == 0


def hits_needed(essential: Essential, runs: Sequence[Run]) -> int:
    """Returns how many more hits an essential needs. A sweep needs none once it has hit all that it has seen."""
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


def _judged_hits(essential: Essential, run: Run) -> dict[Disturbance, int]:
    """Returns how often a passing run has hit each place of an essential that it has seen."""
    if run.verdict is not Verdict.PASS or essential.workload not in ("", run.workload):
        return {}
    if not set(essential.traits).issubset(run.traits):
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
