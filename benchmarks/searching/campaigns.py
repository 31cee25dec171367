"""Runs the default search on a case, as a user would."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.searching.case import Case, Subject, digest
from benchmarks.searching.installation import Installation
from benchmarks.searching.rows import MEASURING, UNFINISHED, Row
from benchmarks.searching.watching import NAME, Watched, watch


def key_of(case: Case, installation: Installation, first_seed: int) -> str:
    """Returns a digest of everything that decides the result of a campaign."""
    return digest(case.name, case.definition, case.budget_s, case.runs_max, installation.version, first_seed)


def run_campaign(
    cases: Sequence[Case], subject: Subject, installation: Installation, first_seed: int, runs: Path
) -> list[Row]:
    """Runs one campaign until it has shown all bugs, or reaches their limits. A control does not stop at a failure."""
    budget_s, runs_max = cases[0].budget_s, cases[0].runs_max
    options = ["--name", NAME, "--runs", str(runs), "--jobs", "1", "--from-seed", str(first_seed)]
    options += ["--seeds", str(runs_max)]
    if installation.has_cpu_budget:
        options += ["--cpu-budget", f"{budget_s}s"]

    def is_enough(watched: Sequence[Watched], cpu_s: float) -> bool:
        searching_runs = sum(not entry.run.is_measuring for entry in watched)
        if cpu_s >= budget_s or searching_runs >= runs_max:
            return True
        return all(not case.is_control and any(entry.is_known_to_show(case) for entry in watched) for case in cases)

    words = [*installation.command, cases[0].command, subject.target, *options]
    with TemporaryDirectory(prefix="splitbrain-cache-") as cache:  # a repeated campaign must not look cheaper
        variables = {**subject.variables, "SPLITBRAIN_SIM_CACHE": cache}
        watched, total_s = watch(words, runs, variables, cases, is_enough)
    rows = []
    for case in cases:
        key = key_of(case, installation, first_seed)
        blank = Row(installation.version, case.name, key, first_seed, budget_s)
        rows += _rows_until_hit(case, blank, watched, total_s)
    return rows


def _rows_until_hit(case: Case, blank: Row, watched: Sequence[Watched], total_s: float) -> list[Row]:
    rows = rows_of(blank, watched)
    hits = [place for place, row in enumerate(rows) if row.hit]
    if hits and not case.is_control:
        return rows[: hits[0] + 1]
    rest_s = total_s - (watched[-1].at_cpu_s if watched else 0)
    return [*rows, replace(blank, schedule=UNFINISHED, cpu_s=round(rest_s, 2))]


def rows_of(blank: Row, watched: Sequence[Watched]) -> list[Row]:
    """Returns a copy of `blank` for each run, filled with the run's result."""
    starts_s = [0.0, *(entry.at_cpu_s for entry in watched)]
    return [_row_of(blank, entry, start_s) for entry, start_s in zip(watched, starts_s, strict=False)]


def _row_of(blank: Row, entry: Watched, start_s: float) -> Row:
    run = entry.run
    return replace(
        blank,
        schedule=MEASURING if run.is_measuring else run.schedule,
        seed=run.seed,
        verdict=run.verdict.value,
        hit=int(blank.bug in entry.examination.result()),
        failures=" ".join(sorted({f"{failure.claim}/{failure.anomaly}" for failure in run.failures})),
        ops=run.ops,
        calls=run.calls,
        cpu_s=round(entry.at_cpu_s - start_s, 2),
    )
