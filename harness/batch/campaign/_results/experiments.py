# mypy: disallow-any-explicit
"""Builds the account of experiments for a campaign's JSON document."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping

from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._results.crash_points import crash_points
from splitbrain.harness.batch.campaign._results.gaps import NO_FAULTS, GapKind, gaps
from splitbrain.harness.batch.campaign._search.account import Account, Outcome, State, Tally, accounts, outcomes
from splitbrain.harness.batch.campaign._search.experiments import Experiment
from splitbrain.harness.contracts._documents.campaign import MissingFault
from splitbrain.harness.contracts._documents.experiments import AccountDocument, ExperimentDocument

Shown = tuple[str, str, Iterable[Run]]
"""The fingerprint of a distinct failure, a claim that it violates, and the runs that show it."""

ONLY_MEASURED = "it was measured for the table of situations, but the search has judged no claim under it"


def experiments(record: Record, failures: Iterable[Shown]) -> dict[str, AccountDocument]:
    """Returns the item `experiments` of a campaign's JSON document, for each target that has an account."""
    failed: dict[str, dict[Experiment, set[str]]] = {}
    for fingerprint, claim, runs in failures:
        for run in runs:
            for experiment, outcome in outcomes(run):
                if outcome is Outcome.FAILED and experiment.claim == claim:
                    failed.setdefault(run.target, {}).setdefault(experiment, set()).add(fingerprint)
    # Without a scope, nothing says which experiments are missing.
    known = {target: account for target, account in accounts(record).items() if target in record.scopes}
    documents = {target: _account(account, failed.get(target, {})) for target, account in known.items()}
    measured = {(run.target, family) for run in record.runs if run.situation for family in run.applied}
    for target, document in documents.items():
        for gap in (gap for gap in document["gaps"] if gap["kind"] == GapKind.FAULT):
            if families := [family for family in gap["faults"] if (target, family) in measured]:
                gap["measured"] = families
    return documents


def untried_faults(by_target: Mapping[str, AccountDocument]) -> list[MissingFault]:
    """Returns the fault families that a search could have tried but has not, given the result of `experiments`."""
    return [
        {
            "target": target,
            "family": family,
            "why": ONLY_MEASURED if family in gap.get("measured", ()) else "no run has judged a claim under it",
            "is_possible": True,
        }
        for target, account in by_target.items()
        for gap in account["gaps"]
        if gap["kind"] == GapKind.FAULT
        for family in gap["faults"]
        if family != NO_FAULTS
    ]


def _account(account: Account, failures: Mapping[Experiment, set[str]]) -> AccountDocument:
    tallies = account.experiments
    states = Counter(tally.state for tally in tallies.values())
    return {
        "total": len(tallies),
        "tried": states[State.TRIED] + states[State.FAILED],
        "failed": states[State.FAILED],
        "untried": states[State.UNTRIED],
        "why_untried": dict(Counter(filter(None, (tally.why_untried for tally in tallies.values())))),
        "unaccounted_runs": account.unaccounted_runs,
        "crash_points": crash_points(tallies),
        "gaps": gaps(tallies),
        "impossible": [
            {"family": fault.family, "why": fault.why, "schedules": list(fault.schedules)}
            for fault in account.impossible
        ],
        "each": [_experiment(experiment, tally, failures.get(experiment, ())) for experiment, tally in tallies.items()],
    }


def _experiment(experiment: Experiment, tally: Tally, failures: Iterable[str]) -> ExperimentDocument:
    family, variant, place = experiment.disturbance
    return {
        "workload": experiment.workload,
        "claim": experiment.claim,
        "family": family,
        "variant": variant,
        "place": {"kind": place.kind.value, "role": place.role, "callee": place.callee, "name": place.name},
        "state": tally.state.value,
        "passed": tally.passed,
        "failed": tally.failed,
        "why": tally.why_untried,
        "failures": sorted(failures),
    }
