"""How bad the violations of a claim are. Each figure is a mean over the claim's runs, and higher is worse."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import isfinite
from statistics import fmean
from typing import Any

from splitbrain.harness.contracts._bundled import is_bundled
from splitbrain.harness.contracts.claims import Claim, Expectation
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running.planning._resolving.factories import checker_factory
from splitbrain.harness.running.results.outcome import Outcome

Severity = Mapping[str, float]

_UNAVAILABLE, VIOLATIONS, _STALE_READS = "unavailable", "violations", "stale_reads"

_SHARE_NOISE = 0.02
"""The share of the requests that a fault costs if it ends a moment later."""

_DURATION_FACTOR = 2
"""Durations follow from the system's timers, so they vary little between seeds."""

_COUNT_FACTOR = 3
"""Counts depend on how many requests meet a fault, which can double between seeds."""


def of_run(claim: ClaimVerdict, outcome: Outcome) -> dict[str, float]:
    """Returns the figures that the claim's checker declares, or else the number of violations that it reported."""
    if (served := _number(claim.stats, ("judged", "share"))) is not None:
        return {_UNAVAILABLE: 1 - served}
    if not (paths := _declared(Expectation.parse(claim.expect).name)):
        return {VIOLATIONS: len(claim.anomalies), **_stale_reads(claim, outcome)}
    return {name: value for name, path in paths.items() if (value := _number(claim.stats, path)) is not None}


def names_for(checker: str) -> list[str]:
    """Returns the names of the figures that `of_run` may return for a claim of a checker."""
    names = list(_declared(checker)) or [VIOLATIONS, _STALE_READS]
    may_report_a_share = checker == "availability" or not is_bundled(checker_factory(checker))
    return [_UNAVAILABLE, *names] if may_report_a_share else names


def _declared(checker: str) -> Mapping[str, Sequence[str]]:
    """Returns the figures that a checker declares, each with its path in the checker's statistics."""
    optional = OfChecker(checker_factory(checker))
    return {key: (key,) for key in optional.figures.values()} or optional.measures


def _stale_reads(claim: ClaimVerdict, outcome: Outcome) -> dict[str, float]:
    """Counts the stale reads behind a violation. A checker of registers reports only one for each key."""
    experiment = outcome.experiment
    has_registers = "staleness" in getattr(experiment.workload, "expectations", ())
    if not (has_registers and experiment.plan.expect):
        return {}
    if claim.verdict is not Verdict.FAIL or all(anomaly.key is None for anomaly in claim.anomalies):
        return {_STALE_READS: 0}
    counting = Claim.of(_STALE_READS, _STALE_READS, workload=experiment.plan.workload.name)
    [counted] = replace(experiment, claims=[counting]).judge(outcome.history)
    return {_STALE_READS: counted.stats["stale"]} if "stale" in counted.stats else {}


def _number(stats: Any, path: Sequence[str]) -> float | None:
    for key in path:
        stats = stats.get(key) if isinstance(stats, Mapping) else None
    return float(stats) if isinstance(stats, int | float) and isfinite(stats) else None


def mean(runs: Sequence[Severity]) -> dict[str, float]:
    names = dict.fromkeys(name for run in runs for name in run)
    return {name: round(fmean(run[name] for run in runs if name in run), 3) for name in names}


def worsened(before: Severity, now: Severity) -> list[str]:
    """Returns the names of the figures that are clearly worse."""
    return [name for name, value in now.items() if name in before and value > tolerated(name, before[name])]


def widened(severity: Severity) -> dict[str, float]:
    """Returns the worst figures that other seeds or another cluster may give for an unchanged system."""
    return {name: tolerated(name, value) for name, value in severity.items()}


def tolerated(name: str, value: float) -> float:
    """Returns the worst that a figure may become by chance."""
    if name == _UNAVAILABLE:  # half as many requests more are lost, or half of the served ones
        return value + min(value, 1 - value) / 2 + _SHARE_NOISE
    if name.endswith(("_s", "_ms")):
        return _DURATION_FACTOR * value
    return _COUNT_FACTOR * value + 1


def text(severity: Severity) -> str:
    """Formats the figures, as in `20 % unavailable` or `lost_writes: 4.5 per run`."""
    return ", ".join(
        f"{100 * value:.3g} % unavailable" if name == _UNAVAILABLE else f"{name}: {value:g} per run"
        for name, value in severity.items()
        if value
    )
