# mypy: disallow-any-explicit
"""Finds the named faults that no run of a campaign has injected. A campaign does not pass while one remains."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch.campaign._recording.call import NamedFault
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._search.account import has_held
from splitbrain.harness.batch.campaign._search.stored import Scope
from splitbrain.harness.contracts._documents.campaign import MissingFault
from splitbrain.harness.contracts.verdict import Verdict

_REMOVE_IT = "change that, or remove it from --nemesis"


def is_impossible(fault: MissingFault) -> bool:
    """Returns whether no budget would get an item of `uninjected` injected."""
    return fault["why"].endswith(_REMOVE_IT)


def uninjected(record: Record, call: int) -> list[MissingFault]:
    """Returns the items of `uninjected` in the JSON document of invocation number `call`.

    An earlier invocation, or a run for a table, counts if a claim has held in it. A run without claims counts just for
    a fault that the search does not have, because no claim covers it.
    """
    counted = [run for run in record.runs if run.call <= call and (has_held(run) or _is_searched_evidence(run, call))]
    injected = {(run.target, family) for run in counted if not run.is_in_vain for family in run.applied}
    searched = {(target, planned.family) for target, scope in record.scopes.items() for planned in scope.planned}
    measured = {
        (run.target, family) for run in record.runs if run.call <= call and not run.claims for family in run.applied
    }
    injected |= measured - searched
    named = record.calls[call].faults if call < len(record.calls) else ()
    return [
        {"target": fault.target, "family": fault.family, "why": _why(fault, counted, record, call)}
        for fault in named
        if (fault.target, fault.family) not in injected
    ]


def _is_searched_evidence(run: Run, call: int) -> bool:
    return run.searches and run.is_evidence and (run.call == call or run.verdict is Verdict.PASS)


def _why(fault: NamedFault, runs: Sequence[Run], record: Record, call: int) -> str:
    if obstacle := fault.obstacle or _obstacle_of_schedules(fault.family, record.scopes.get(fault.target)):
        return f"{obstacle}: {_REMOVE_IT}"
    if any(run.target == fault.target and fault.family in run.applied for run in record.runs if run.failures):
        return "it took effect only in runs that did not pass: repeat the command"
    was_tried = any(run.target == fault.target and fault.family in run.nemeses for run in runs)
    fact = "it took effect in no run" if was_tried else "the search ended before its turn"
    if record.is_test(call):
        return f"{fact}: repeat the command, or raise its limit"
    return f"{fact}: continue the campaign, or raise {'--time' if was_tried else '--seeds or the budget'}"


def _obstacle_of_schedules(family: str, scope: Scope | None) -> str:
    """Returns the reason why no schedule has a family, which may be known only once the target is measured."""
    if scope is None or any(planned.family == family for planned in scope.planned):
        return ""
    return next((fault.why for fault in scope.impossible if fault.family == family and fault.schedules), "")
