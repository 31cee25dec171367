"""Runs each schedule once on a case, without stopping at a hit. Reuses the rows of plans that have not changed."""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from benchmarks.searching import installation
from benchmarks.searching.campaigns import rows_of
from benchmarks.searching.case import Case, Subject, digest
from benchmarks.searching.rows import MEASURING, SCHEDULE, Row
from benchmarks.searching.watching import NAME, watch

_RUNNER = Path(__file__).with_name("schedule_runner.py")


def key_of(case: Case, version: str, first_seed: int) -> str:
    """Returns the key of the measuring runs. If they are stored, so are all schedules."""
    return digest(SCHEDULE, case.name, case.definition, case.runs_max, version, first_seed)


def run_schedules(
    case: Case, subject: Subject, version: str, first_seed: int, runs: Path, stored: Sequence[Row]
) -> list[Row]:
    """Returns the rows of the measuring runs, and one row for each schedule in the order of the priors."""
    known = {row.key: row for row in stored if (row.kind, row.bug, row.first_seed) == (SCHEDULE, case.name, first_seed)}
    salt = digest(case.name, case.definition, installation.executor_version())
    words = [sys.executable, "-P", str(_RUNNER), subject.target, NAME, str(first_seed), str(case.runs_max), salt]
    variables = {**subject.variables, "KNOWN_KEYS": " ".join(known), "PYTHONHASHSEED": "0"}
    watched, _ = watch(words, runs, variables, case.is_shown, is_enough=lambda _watched, _cpu_s: False)
    if not (runs / "keys.json").exists():
        raise SystemExit(f"the schedules of {case.name} did not finish:\n{(runs / 'output.txt').read_text()}")

    blank = Row(version, case.name, SCHEDULE, key_of(case, version, first_seed), first_seed, case.budget_s)
    made = rows_of(blank, watched)
    by_schedule = {row.schedule: row for row in made}
    rows = [row for row in made if row.schedule == MEASURING]
    for schedule, key in json.loads((runs / "keys.json").read_text()).items():
        rows.append(replace(known.get(key) or by_schedule[schedule], version=version, key=key))
    return rows
