# mypy: disallow-any-explicit
"""Says from the record what the checklist of an invocation is, and which of its items are missing."""

from collections.abc import Sequence

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign.isolation import system_of
from splitbrain.harness.campaign.recording import record_of_build
from splitbrain.harness.documents.campaign import EssentialDocument
from splitbrain.harness.search import demands
from splitbrain.harness.search.evidence import is_done
from splitbrain.harness.search.experiments import Scope
from splitbrain.harness.search.record import Essential, NamedFault, Record
from splitbrain.harness.search.recorded_run import Run


def missing(record: Record, call: int) -> list[Essential]:
    """Returns the items that keep invocation number `call` from passing."""
    runs = evidence(record, call)
    return [essential for essential in _checklist(record, call) if not is_done(essential, runs)]


def _checklist(record: Record, call: int) -> list[Essential]:
    if call >= len(record.calls):
        return []
    invocation = record.calls[call]
    here = [run for run in record.runs if run.call == call]
    tested = dict.fromkeys(map(system_of, here))
    # The earliest records do not list the claims of an invocation.
    checked = ((run.target, "", claim) for run in here if run.searches and not run.is_in_vain for claim in run.claims)
    return [
        *invocation.essentials,
        *map(demands.of_claim, invocation.claims or dict.fromkeys(checked)),
        *(_of_named(fault, record.scopes.get(fault.target)) for fault in invocation.faults),
        *map(demands.of_any_fault, tested if invocation.needs_fault else ()),
    ]


def _of_named(fault: NamedFault, scope: Scope | None) -> Essential:
    """That no schedule has a fault may be known only once the target is measured."""
    if scope and any(planned.family == fault.family for planned in scope.planned):
        return demands.of_fault(fault)
    reasons = (one.why for one in (scope.impossible if scope else ()) if one.family == fault.family and one.schedules)
    return demands.of_fault(fault._replace(obstacle=fault.obstacle or next(reasons, "")), is_claimed=False)


def counted_runs(record: Record, call: int) -> list[Run]:
    """Returns the runs that count for an invocation: those of its build, and with its cluster and other options.

    A real cluster does not reveal a change of its programs. There, the list begins anew once it has had a result.
    """
    if call >= len(record.calls):
        return []
    bounds = record.calls[call].bounds
    build = record_of_build(record, call).runs
    counted: list[Run] = []
    for number, invocation in enumerate(record.calls[: call + 1]):
        if invocation.bounds != bounds:
            continue
        counted += [run for run in build if run.call == number]
        if number < call and bounds.get("cluster", "sim") != "sim" and _has_result(_checklist(record, number), counted):
            counted = []
    return counted


def evidence(record: Record, call: int) -> list[Run]:
    """Returns the counted runs, but for earlier violations. Those no longer show in the verdict."""
    return [run for run in counted_runs(record, call) if run.call == call or run.verdict is not Verdict.FAIL]


def _has_result(essentials: Sequence[Essential], runs: Sequence[Run]) -> bool:
    has_found_something = any(run.failures or run.is_unexplained_outage for run in runs)
    return has_found_something or all(is_done(essential, runs) for essential in essentials)


def document(essential: Essential, *, is_done: bool) -> EssentialDocument:
    """Returns an item of `essentials` or of `missing` in a campaign's JSON document."""
    item: EssentialDocument = {
        "text": essential.text,
        "family": essential.family,
        "role": essential.role,
        "is_done": is_done,
        "obstacle": "" if is_done else essential.obstacle,  # the search may have done it later
    }
    if essential.claim:
        item["claim"] = essential.claim
    if essential.target:
        item["target"] = essential.target
    return item
