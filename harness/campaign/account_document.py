# mypy: disallow-any-explicit
"""Builds the account of experiments for a campaign's JSON document."""

from collections import Counter
from collections.abc import Iterable, Mapping

from splitbrain.harness.campaign.gaps import NO_FAULTS, GapKind, gaps
from splitbrain.harness.contracts.aimed_faults import Extent
from splitbrain.harness.documents.campaign import (
    AccountDocument,
    CrashPoint,
    CrashPoints,
    ExperimentDocument,
    MissingFault,
)
from splitbrain.harness.search.candidates import Account, Outcome, State, Tally, accounts, outcomes
from splitbrain.harness.search.experiments import Disturbance, Experiment, PlaceKind
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Run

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
        "untried_traits": list(account.untried_traits),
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


# Counts the outcomes at crash points. An outcome is tried once any claim was judged after it.


def crash_points(tallies: Mapping[Experiment, Tally]) -> CrashPoints | None:
    """Returns the item `crash_points` of an account's JSON, or None if no sweep has revealed a point."""
    tried = {experiment.disturbance for experiment, tally in tallies.items() if tally.state is not State.UNTRIED}
    return counted_points({experiment.disturbance: experiment.disturbance in tried for experiment in tallies})


def counted_points(hits: Mapping[Disturbance, int]) -> CrashPoints | None:
    """Counts those of some disturbances that are at crash points. Returns None if there is none."""
    outcomes = [outcome for outcome in hits if outcome.place.kind is PlaceKind.CRASH_POINT]
    if not outcomes:
        return None
    outcomes.sort(key=lambda outcome: (outcome.place, outcome))
    extent = Extent.of([(outcome.place.name, hits[outcome] > 0) for outcome in outcomes])
    return {
        "total": extent.total,
        "tried": extent.tried,
        "has_first_start": extent.has_first_start,
        "has_compaction": extent.has_compaction,
        "untried": [_described(outcome) for outcome in outcomes if not hits[outcome]],
    }


def _described(outcome: Disturbance) -> CrashPoint:
    place = outcome.place
    fault = f"{outcome.family} ({outcome.outcome})" if outcome.outcome else outcome.family
    return {
        "role": place.role,
        "point": place.name,
        "fault": outcome.family,
        "outcome": outcome.outcome,
        "text": f"{place}: {fault}",
    }


def points_tried(accounts: Iterable[AccountDocument]) -> str:
    """Says how many outcomes were tried, given items of the JSON's `experiments`. Returns "" if none is known."""
    counts = [points for account in accounts if (points := account.get("crash_points"))]
    return points_in_words(*counts) if counts else ""


def points_in_words(*counts: CrashPoints) -> str:
    tried, total = (sum(count[name] for count in counts) for name in ("tried", "total"))
    has_first_start = all(count.get("has_first_start") for count in counts)
    has_compaction = all(count.get("has_compaction") for count in counts)
    return str(Extent(tried, total, has_first_start, has_compaction))
