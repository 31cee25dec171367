# mypy: disallow-any-explicit
"""Computes each figure of a target once, from the runs that `all_runs` selects. Every output reads it from here.

Counts are added, shares are those of all requests together, worst cases stay worst cases, and a latency percentile is
the median of the runs' percentiles. `conditions` names the experiment behind each field. `spread` has the same
structure as the figures, and holds the `min` and `max` of the single runs in place of each number.
"""

from __future__ import annotations

import statistics
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import cast

from splitbrain.harness.batch._comparing import availability, tradeoff
from splitbrain.harness.batch._comparing.all_runs import AllRuns, ExtraRuns, conditions, is_extra
from splitbrain.harness.batch._comparing.assessment import Assessment
from splitbrain.harness.batch._comparing.comparison import as_target, why_no_model
from splitbrain.harness.batch._comparing.figure import Figure, as_fields, as_harm
from splitbrain.harness.batch._comparing.measure import MEASURES
from splitbrain.harness.batch._comparing.regions import with_total
from splitbrain.harness.batch._comparing.wording import is_loss
from splitbrain.harness.contracts._documents.comparison import (
    Damage,
    ExtraRun,
    ModelViolation,
    Percentiles,
    RefusalCounts,
    RegionFigures,
    RunFigures,
    SeedFigures,
    Served,
    StaleReads,
    TargetFigures,
)
from splitbrain.harness.contracts._documents.fields import Json, JsonObject
from splitbrain.harness.contracts._documents.run import IsolationReading, RefusedClientsDocument
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.impact import SIDES
from splitbrain.harness.judging._isolation import Reading, combined_reading, reading_to_json
from splitbrain.harness.judging._pass_rule.tally import RunResult, Tally

NUMERIC = (
    "availability",
    "asked",
    "availability_by_f",
    "sides",
    "latency_ms",
    "latency_ms_by_f",
    "failovers",
    "outage_s",
    "recovery_s",
    "convergence_s",
    "staleness_ms",
    "stale_reads",
    "lost_writes",
    "loss_duration_s",
    "acknowledged_writes",
    "refusals",
    "figures",
    "served",
    "regions",
)
"""The fields that hold measurements."""

_OF_REGIONS = ("latency_ms", "calm", "during_faults", "cut_off")


def pooled(label: str, planned: Sequence[RunFigures], extra: ExtraRuns | None = None) -> TargetFigures:
    """Returns the figures and the label of all runs together. `run` remains the directory of the first."""
    runs = AllRuns(planned, extra or ExtraRuns())
    tally = Tally.of(RunResult(Verdict(run["verdict"]), is_outage=run["is_outage"]) for run in planned)
    figures = as_target(planned[0])
    figures |= {
        "verdict": tally.verdict(is_enough=tally.passes == tally.runs).value,
        "is_outage": bool(tally.outages),
        "problem": _first_problem(planned),
        "extra_runs": [cast("ExtraRun", _selected(run, _OF_EXTRA_RUNS)) for run in runs.extra.runs],
        "seeds": [run["seed"] for run in planned],
        "runs": [cast("SeedFigures", _selected(run, _OF_EACH_RUN)) for run in planned],
        "spread": dict.fromkeys(NUMERIC),
        "conditions": {},
        "extra_run_of": {},
        "damage": [],
    }
    if runs.of_plan:
        sources = _sources(runs)
        figures = {**figures, **_service(sources), **as_fields(*_totals_and_maxima(sources)), **_evidence(runs)}
        figures["refused_clients"] = _refused_clients(sources["refused_clients"])
        figures["loss_duration_s"] = _combined([run["loss_duration_s"] for run in sources["loss_duration_s"]], max)
        figures |= _model(Assessment(figures, runs), runs.recorded)
        figures["unmeasured"] |= _unmeasured(sources, figures)
        figures["spread"] = {field: _spread([_figure(run, field) for run in sources[field]]) for field in NUMERIC}
        figures["conditions"] = {field: conditions(source) for field, source in sources.items()}
        figures["extra_run_of"] = {
            field: runs.extra.runs.index(source[0]) for field, source in sources.items() if is_extra(source[0])
        }
        figures["damage"] = _damage(runs)
        figures["isolation"] = _isolation(runs.recorded)
        figures["summary"] = tradeoff.sentence(label, figures)
    return figures | Assessment(figures, runs).to_json()


_RESULTS = (
    "seed",
    "problem",
    "strongest_model",
    "violation",
    "invariant",
    "converged",
    "gap",
    "unrestarted",
    "outage",
    "refused_clients",
    "faults",
)
_REASONS = ("unmeasured", "lower_bounds")
_OF_EACH_RUN = (*_RESULTS, "verdict", "is_outage", *NUMERIC, *_REASONS)
_OF_EXTRA_RUNS = (
    *_RESULTS,
    "experiment",
    "cuts_each_node",
    "situation",
    "undecided",
    "workload",
    "run",
    "models",
    "failovers",
    "outage_s",
    "lost_writes",
    "loss_duration_s",
    "acknowledged_writes",
    "staleness_ms",
    "figures",
    "sides",
    *_REASONS,
)


Sources = Mapping[str, Sequence[RunFigures]]
"""The runs from which each field is computed. They belong to one experiment."""

_TOTALS = ("failovers", "lost_writes", "acknowledged_writes")


def _sources(runs: AllRuns) -> Sources:
    return {
        **dict.fromkeys(("latency_ms", "latency_ms_by_f", "served", "regions", "failovers", "outage_s"), runs.of_plan),
        "refused_clients": runs.of_plan,
        **dict.fromkeys(("availability", "asked", "availability_by_f", "sides", "refusals"), runs.for_availability),
        **_sources_of_damage(runs),
        "stale_reads": runs.for_damage("stale_reads", "stale"),
        "recovery_s": runs.for_recovery,
        "converged": (for_agreement := runs.for_agreement),
        "convergence_s": for_agreement if _have_diverged(for_agreement) else runs.for_damage("convergence_s"),
    }


def _sources_of_damage(runs: AllRuns) -> Sources:
    return {
        **dict.fromkeys(("lost_writes", "loss_duration_s", "acknowledged_writes"), runs.for_damage("lost_writes")),
        "staleness_ms": runs.for_damage("staleness_ms"),
        "figures": runs.for_own_counts,
    }


def _refused_clients(runs: Sequence[RunFigures]) -> list[RefusedClientsDocument] | None:
    """Returns the longest refusal of each side in any run."""
    measured = [sides for run in runs if (sides := run["refused_clients"]) is not None]
    by_side = _by_key({refused["side"]: refused for refused in sides} for sides in measured)
    longest = [max(by_side[side], key=lambda refused: refused["seconds"]) for side in SIDES if side in by_side]
    return longest if measured else None


def _have_diverged(runs: Sequence[RunFigures]) -> bool:
    return any(run["converged"] is False for run in runs)


def _isolation(runs: Sequence[RunFigures]) -> IsolationReading | None:
    """Returns the requested level, and the model and the anomalies of all runs together."""
    readings = [reading for run in runs if (reading := Reading.from_json(run.get("isolation")))]
    return reading_to_json(combined_reading(readings)) if readings else None


def _damage(runs: AllRuns) -> list[Damage]:
    """Returns the damage of each experiment. Runs without partitions neither hide that of the others nor share it."""
    parts: list[Damage] = []
    for is_partitioned in (True, False):
        sources = _sources_of_damage(runs.selected(is_partitioned=is_partitioned))
        experiments = {conditions(source): source for source in sources.values() if source}
        for name, experiment in sorted(experiments.items(), key=lambda named: is_extra(named[1][0])):
            own = {field: source if source == experiment else [] for field, source in sources.items()}
            parts.append({"conditions": name, "is_partitioned": is_partitioned, **as_harm(*_totals_and_maxima(own))})
    return parts


def _totals_and_maxima(sources: Sources) -> tuple[dict[str, Figure], dict[str, Figure]]:
    """Returns the standard measures, and the workload's own counts."""

    def of(combine: Callable[[list[float]], float], field: str, *path: str) -> Figure:
        of_runs = [Figure.of(run, field, *path) for run in sources[field]]
        return Figure.pooled(of_runs, combine) if of_runs else Figure(None, "it was taken from another experiment")

    named = [name for name in (*_TOTALS, "outage_s", *MEASURES) if name in sources]
    measures = {name: of(sum if name in _TOTALS else max, name) for name in named}
    counted = dict.fromkeys(words for run in sources["figures"] for words in run["figures"])
    counts = {words: of(sum, "figures", words) for words in counted}
    if not measures["lost_writes"].value and (losses := [words for words in counts if is_loss(words, counts[words])]):
        measures["lost_writes"] = Figure(None, f"the workload counts only {losses[0]}")
    return measures, counts


def _evidence(runs: AllRuns) -> RunFigures:
    """Returns the facts that are no numbers. One run is enough to show divergence, or to break the invariant."""
    own = runs.of_own_workload
    invariants = {Verdict(run["invariant"]["verdict"]): run["invariant"] for run in own if run["invariant"]}
    return {
        "invariant": invariants[Verdict.worst(invariants)] if invariants else None,
        "gap": own[0]["gap"] if all(run["gap"] for run in own) else None,
        "unrestarted": {
            family: sorted(set.intersection(*map(set, missed)))
            for family, missed in _by_key(run["unrestarted"] for run in runs.of_plan).items()
        },
        "converged": _combined([run["converged"] for run in runs.recorded], all),
        "writes_became_visible": _combined([run["writes_became_visible"] for run in own], any),
        "faults": sorted({family for run in runs.recorded for family in run["faults"]}),
        "served_writes": sum(run["served_writes"] for run in runs.of_plan),
        "is_partitioned": any(run["is_partitioned"] for run in runs.recorded),
        "unconfirmed_faults": sum(run["unconfirmed_faults"] for run in runs.of_plan),
    }


def _service(sources: Sources) -> SeedFigures:
    """Returns the figures about served requests."""
    asked = _by_key(run["asked"] for run in sources["asked"])
    refusals = _by_key(run["refusals"] for run in sources["refusals"])
    latencies = _by_key(run["latency_ms"] for run in sources["latency_ms"])
    served = _by_key(run["served"] for run in sources["served"])
    regions = _by_key(run["regions"] for run in sources["regions"])
    return {
        "asked": {side: _combined(numbers, sum) for side, numbers in asked.items()},
        "refusals": {noun: _refusals(counts) for noun, counts in refusals.items()},
        "latency_ms": {
            period: {name: _combined(numbers, _median) for name, numbers in _by_key(percentiles).items()}
            for period, percentiles in latencies.items()
        },
        "latency_ms_by_f": _latencies(run["latency_ms_by_f"] for run in sources["latency_ms_by_f"]),
        "availability": {side: _availability(sources["availability"], side) for side in asked},
        "availability_by_f": {side: _availability_by_f(sources["availability_by_f"], side) for side in asked},
        "sides": availability.total([run["sides"] for run in sources["sides"]]),
        "stale_reads": _combined([run["stale_reads"] for run in sources["stale_reads"]], _stale_reads),
        "served": {period: _served(counts) for period, counts in served.items()},
        "regions": {name: _region(figures) for name, figures in regions.items()},
    }


def _region(runs: Sequence[RegionFigures]) -> RegionFigures:
    return runs[0] | {
        "latency_ms": _latencies(run["latency_ms"] for run in runs),
        "calm": _served(run["calm"] for run in runs),
        "during_faults": _served(run["during_faults"] for run in runs),
        "cut_off": _served(run["cut_off"] for run in runs),
    }


def _latencies(runs: Iterable[Mapping[str, Percentiles]]) -> dict[str, Percentiles]:
    return {
        f: {"p50": _median([run["p50"] for run in of_f]), "p99": _median([run["p99"] for run in of_f])}
        for f, of_f in _by_key(runs).items()
    }


def _served(runs: Iterable[Served]) -> Served:
    return with_total({f: availability.added(counts) for f, counts in _by_key(run["by_f"] for run in runs).items()})


def _refusals(runs: Sequence[RefusalCounts]) -> RefusalCounts:
    return {
        "asked": sum(run["asked"] for run in runs),
        "refused": sum(run["refused"] for run in runs),
        "unanswered": sum(run["unanswered"] for run in runs),
    }


def _stale_reads(runs: Sequence[StaleReads]) -> StaleReads:
    reads, stale = sum(run["reads"] for run in runs), sum(run["stale"] for run in runs)
    return {"reads": reads, "stale": stale, "share": round(stale / reads, 6) if reads else None}


def _availability(runs: Sequence[RunFigures], side: str) -> float | None:
    shares = [(share, run) for run in runs if (share := run["availability"][side]) is not None]
    return _weighted(shares, side) if shares else None


def _availability_by_f(runs: Sequence[RunFigures], side: str) -> dict[str, float]:
    by_f = _by_key({f: (share, run) for f, share in run["availability_by_f"][side].items()} for run in runs)
    return {f: _weighted(shares, side) for f, shares in by_f.items()}


def _weighted(shares: Sequence[tuple[float, RunFigures]], side: str) -> float:
    """Returns the mean of the shares on a side. A run counts by the number of its requests on that side."""
    weights = [run["asked"][side] or 1 for _, run in shares]
    return round(statistics.fmean([share for share, _ in shares], weights), 6)


def _model(assessment: Assessment, runs: Sequence[RunFigures]) -> TargetFigures:
    """Finds the strongest model that no run refuted or left undecided.

    That may be none of the runs' own strongest models, because some models are not comparable.
    """
    models = assessment.verdicts()
    strongest, undecided = assessment.strongest()
    violations = (_violation(run, runs[0]) for run in runs)
    return {
        "models": models,
        "doubts": {name: why for run in runs for name, why in run["doubts"].items()},
        "anomalies": {name: kind for run in reversed(runs) for name, kind in run["anomalies"].items()},
        "strongest_model": strongest,
        "model_workload": next((run["workload"] for run in assessment.checking(strongest)), runs[0]["workload"]),
        "undecided": undecided,
        "violation": next(filter(None, violations), None),
    }


def _violation(run: RunFigures, planned: RunFigures) -> ModelViolation | None:
    """Returns a run's violation. Under another workload, an invariant may tolerate anything but a loss."""
    violation = run["violation"]
    if run["workload"] != planned["workload"] and planned["rule"]["is_invariant"]:
        message = f"acknowledged writes were lost under the workload {run['workload']}"
        violation = {"model": "lost_writes", "type": "lost-write", "message": message} if run["lost_writes"] else None
    return {**violation, "seed": run["seed"], "is_extra": is_extra(run)} if violation else None


def _unmeasured(sources: Sources, figures: RunFigures) -> dict[str, str]:
    """Returns the reasons for the shares and latencies that none of their runs measured."""
    reasons = {
        name: why
        for field in ("availability", "latency_ms", "stale_reads")
        for name, why in sources[field][0]["unmeasured"].items()
        if name.partition(".")[0] == field and all(name in run["unmeasured"] for run in sources[field])
    }
    return reasons | ({} if figures["strongest_model"] else {"strongest_model": why_no_model(figures)})


def _selected(fields: JsonObject, names: Iterable[str]) -> JsonObject:
    return {name: fields[name] for name in names if name in fields}


def _figure(run: RunFigures, field: str) -> Json:
    if field != "regions":
        return run.get(field)
    return {name: _selected(region, _OF_REGIONS) for name, region in run["regions"].items()}


def _spread(values: Sequence[Json]) -> Json:
    """Returns the range of the corresponding numbers of nested mappings. A number that no run measured stays None."""
    if mappings := [value for value in values if isinstance(value, Mapping)]:
        return {key: _spread(inner) for key, inner in _by_key(mappings).items()}
    numbers = [value for value in values if isinstance(value, int | float)]
    return {"min": min(numbers), "max": max(numbers)} if numbers else None


def _by_key[Value](mappings: Iterable[Mapping[str, Value]]) -> dict[str, list[Value]]:
    values: dict[str, list[Value]] = {}
    for mapping in mappings:
        for key, value in mapping.items():
            values.setdefault(key, []).append(value)
    return values


def _combined[Value](values: Sequence[Value | None], combine: Callable[[list[Value]], Value]) -> Value | None:
    known = [value for value in values if value is not None]
    return combine(known) if known else None


def _first_problem(runs: Sequence[RunFigures]) -> str | None:
    run = next((run for run in runs if run["problem"]), None)
    if run is None:
        return None
    return run["problem"] if len(runs) == 1 else f"seed {run['seed']}: {run['problem']}"


def _median(numbers: list[float]) -> float:
    """Returns a value that a run had, the worse of two. A leader is in one region or another, never between them."""
    return statistics.median_high(numbers)
