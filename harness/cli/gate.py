"""The implementation of `splitbrain gate`, which loads a claims file, tests each claim and writes the results."""

from __future__ import annotations

import json
import os
import time
from contextlib import suppress
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import Any

from splitbrain.harness.batch._gate import answer, baseline, claims_file, conclusion, gate_scheduler
from splitbrain.harness.batch._gate.baseline import Accepted
from splitbrain.harness.batch._gate.case_status import CaseStatus
from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._workers import machines
from splitbrain.harness.cli import gate_table
from splitbrain.harness.cli._options.batch_options import limit_s
from splitbrain.harness.cli._options.plan_from_options import quotas_from
from splitbrain.harness.cli._preparing import prepared_plan
from splitbrain.harness.cli.gate_progress import GateProgress
from splitbrain.harness.cli.output import echo, saving, settled
from splitbrain.harness.contracts import files, plugins
from splitbrain.harness.contracts.errors import PlanError, Unsupported, UsageError
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.planning._reading import documents
from splitbrain.harness.running.planning._resolving.experiment import resolve

_OUTPUTS = ("junit", "sarif", "markdown")


def run_gate(path: Path, budget: str | None, jobs: int | None, as_json: bool, **given: Any) -> int:
    """Checks the claims in a file and returns the exit code. Raises `UsageError` for an invalid file."""
    if given["update_baseline"] and given["baseline"] is None:
        raise UsageError("--update-baseline needs --baseline FILE to name the file to update")
    if given["strict_baseline"] and given["baseline"] is None:
        echo("splitbrain: --strict-baseline has no effect without --baseline FILE", err=True)
    budget_s = limit_s(budget)
    quotas = quotas_from(given)
    if given.get("cluster") is not None:
        plugins.load("clusters", given["cluster"])  # a wrong name is no mistake of the file
    in_file = claims_file.load(path, cluster=given.get("cluster"), seed=given.get("seed"))
    cases = [replace(case, plan=case.plan.with_quotas(quotas)) for case in _admitted(in_file, given["only"])]
    cases = [replace(case, plan=prepared_plan(case.plan, given["runs_root"])) for case in cases]
    not_run = {case.name for case in in_file} - {case.name for case in cases}
    accepted = baseline.load(given["baseline"]) if given["baseline"] and _reads_baseline(given) else []
    memory = given["runs_root"] / "gates" / f"{path.stem}.json"
    workers, pool = machines.workers(given["ray"], jobs, [case.plan for case in cases])
    failed_seeds, failed_choices = _remembered(memory)
    settings = gate_scheduler.Settings(
        runs_root=given["runs_root"],
        workers=workers,
        budget_s=budget_s,
        keeps_all=given["keep_all"],
        accepted=accepted,
        remembered=failed_seeds,
        remembered_choices=failed_choices,
        collects=given["update_baseline"],
        has_other_runs=any(given.get(flag) is not None for flag in ("seed", "cluster")),
        pool=pool,
        cpu_budget_s=limit_s(given.get("cpu_budget")),
    )
    began = time.monotonic()
    with GateProgress(budget_s) as progress:
        standings = gate_scheduler.run_cases(cases, settings, progress.watch)
    found = answer.document(str(path), standings, accepted, date.today(), time.monotonic() - began, not_run)
    conclusion.conclude(
        found, is_baseline_strict=given["strict_baseline"], tolerates_inconclusive=given["inconclusive"] == "warn"
    )
    if given["update_baseline"]:
        with saving():
            _update(given["baseline"], found, accepted, standings)
    written = _write(found, {"json": memory} | {name: given[name] for name in _OUTPUTS if given[name] is not None})
    if settled(found["exit_code"]) != found["exit_code"]:
        conclusion.note_lost_output(found)
        _write(found, written)
    _show(found, as_json, given["github"])
    return int(found["exit_code"])


def _reads_baseline(given: dict[str, Any]) -> bool:
    """Returns whether to read the baseline file. With `--update-baseline`, a missing file is skipped."""
    return given["baseline"].exists() or not given["update_baseline"]


def _admitted(cases: list[Case], only: tuple[str, ...]) -> list[Case]:
    """Returns the selected cases. Raises `UsageError` if one is invalid or cannot run here."""
    if unknown := sorted(set(only) - {case.claim for case in cases}):
        known = {case.claim for case in cases}
        raise UsageError(f"--only: {no_such('claim', unknown[0], known)}")
    cases = [case for case in cases if not only or case.claim in only]
    admitted: set[str] = set()
    for case in cases:
        if (plan := case.plan.to_yaml()) not in admitted:
            admitted.add(plan)
            try:
                admit(resolve(case.plan.model_copy(update={"expect": [case.expect.to_json()]})))
            except (Unsupported, UsageError) as problem:
                raise PlanError(f"{case.name}: {problem}", file=case.file, line=case.line) from problem
    return cases


def _remembered(memory: Path) -> tuple[dict[str, int], dict[str, dict[str, Any]]]:
    """Returns the seeds and the search's choices of the runs that failed in the previous `splitbrain gate`.

    They are only a hint, so an unreadable file is ignored.
    """
    with suppress(OSError, ValueError, KeyError, TypeError, AttributeError):
        previous = json.loads(memory.read_text(encoding="utf-8"))
        return answer.broken_seeds(previous), answer.broken_choices(previous)
    return {}, {}


def _update(path: Path, found: dict[str, Any], accepted: list[Accepted], standings: list[CaseStatus]) -> None:
    broken = [(standing.case.name, *violation) for standing in standings for violation in standing.new]
    severities = {standing.case.name: standing.severity for standing in standings if not standing.given_up}
    passed = {case["name"] for case in found["cases"] if case["verdict"] == "pass"}
    gone = []
    for entry, status in zip(accepted, found["baseline"], strict=True):
        has_lapsed = status["state"] == "expired" and entry.claim in passed
        if has_lapsed or status["state"] in ("absent", "unknown"):
            gone.append(entry)
    text = documents.read_text(path) if path.exists() else ""
    files.write(path, baseline.renewed(accepted, broken, gone, date.today(), text, severities))


def _write(found: dict[str, Any], paths: dict[str, Path]) -> dict[str, Path]:
    """Writes the result in each format to its path. Returns the paths that could be written."""
    written = {}
    for name, path in paths.items():
        with saving():
            if name == "json":
                path.parent.mkdir(parents=True, exist_ok=True)
                files.write(path, json.dumps(found, indent=1) + "\n")
            else:
                files.write(path, plugins.load("outputs", name)(found))
            written[name] = path
    return written


def _show(found: dict[str, Any], as_json: bool, github: bool | None) -> None:
    if as_json:
        echo(json.dumps(found))
    else:
        with saving():
            gate_table.show_answer(found)
    if github or (github is None and os.environ.get("GITHUB_ACTIONS") == "true"):
        with saving():
            plugins.load("outputs", "github")(found, os.environ)
