"""The work of `splitbrain gate`, which loads a claims file, tests each claim and writes the results."""

import json
import os
import time
from dataclasses import replace
from datetime import date
from functools import partial
from itertools import starmap
from pathlib import Path
from typing import Final, TypedDict, Unpack

from splitbrain.harness.basics import files, plugins, process, yaml_files
from splitbrain.harness.basics.errors import PlanError, Unsupported, UsageError
from splitbrain.harness.basics.text import known_spelling, no_such, printable
from splitbrain.harness.batch import machines
from splitbrain.harness.cli.options import limit_s
from splitbrain.harness.cli.plan_options import quotas_from
from splitbrain.harness.documents.gate import GateDocument
from splitbrain.harness.gate import baseline, claims_file, document, scheduler, wording
from splitbrain.harness.gate.baseline import Accepted
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.memory import Memory
from splitbrain.harness.gate.outline import outline
from splitbrain.harness.gate.terminal import GateProgress
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.admission import admit
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo, saving, settled
from splitbrain.harness.terminal.progress import prepared_plan, probed_plan

_OUTPUTS: Final = ("junit", "sarif", "markdown")


class _Options(TypedDict, total=False):
    """The command-line options."""

    runs_root: Path
    only: tuple[str, ...]
    cluster: str | None
    seed: int | None
    quota: tuple[str, ...]
    cpu_budget: str | None
    ray: str | None
    keep_all: bool
    baseline: Path | None
    update_baseline: bool
    strict_baseline: bool
    inconclusive: str
    junit: Path | None
    sarif: Path | None
    markdown: Path | None
    github: bool | None


def run_gate(path: Path, budget: str | None, jobs: int | None, as_json: bool, **given: Unpack[_Options]) -> int:
    """Checks the claims in a file and returns the exit code. Raises `UsageError` for an invalid file."""
    updated = given["baseline"] if given["update_baseline"] else None
    if given["update_baseline"] and updated is None:
        raise UsageError("--update-baseline needs --baseline FILE to name the file to update")
    if updated and yaml_files.is_pipe(updated):
        raise UsageError(f"--update-baseline needs a file to update, but {updated} is a pipe")
    if given["strict_baseline"] and given["baseline"] is None:
        echo("splitbrain: --strict-baseline has no effect without --baseline FILE", err=True)
    budget_s = limit_s(budget)
    quotas = quotas_from(given)
    if (cluster := given.get("cluster")) is not None:
        plugins.load("clusters", cluster)  # a wrong name is no mistake of the file
    prepare = partial(prepared_plan, runs_root=given["runs_root"])
    probe = partial(_probed, given)
    in_file = claims_file.load(path, cluster=cluster, seed=given.get("seed"), probe=probe, prepare=prepare)
    cases = [replace(case, plan=case.plan.with_quotas(quotas)) for case in _admitted(in_file, given["only"])]
    cases = [replace(case, plan=prepare(case.plan)) for case in cases]
    not_run = {case.name for case in in_file} - {case.name for case in cases}
    record = given["runs_root"] / "gates" / f"{'piped' if yaml_files.is_descriptor(path) else path.stem}.json"
    is_baseline_new = updated and not updated.exists()
    accepted = baseline.load(given["baseline"], in_file) if given["baseline"] and not is_baseline_new else []
    workers, pool = machines.choose_pool(given["ray"], jobs, [case.plan for case in cases])
    memory = Memory(given["runs_root"], path, in_file)
    memory.adopt(record)
    settings = scheduler.Settings(
        runs_root=given["runs_root"],
        workers=workers,
        budget_s=budget_s,
        keeps_all=given["keep_all"],
        keeps_examples=True,
        accepted=accepted,
        memory=memory,
        collects=given["update_baseline"],
        has_other_runs=any(given.get(flag) is not None for flag in ("seed", "cluster")),
        pool=pool,
        cpu_budget_s=limit_s(given.get("cpu_budget")),
    )
    began = time.monotonic()
    standings, is_interrupted = _run(cases, settings)
    result = document.document(str(path), standings, accepted, date.today(), time.monotonic() - began, not_run)
    result["cpu_s"] = round(process.total_cpu_s(), 3)
    result["earlier_failures"] += memory.without_runs(not_run)
    document.conclude(
        result, is_baseline_strict=given["strict_baseline"], tolerates_inconclusive=given["inconclusive"] == "warn"
    )
    update_note = ""
    if is_interrupted:
        document.note_interruption(result)
    elif updated:
        with saving():
            update_note = _update(updated, result, accepted, standings)
            for entry in result["baseline"]:
                entry.pop("warning", None)  # the update is its remedy
    _report_problems(memory, result)
    page = given["runs_root"] / f"gate-{record.stem}.html"
    requested = {name: file for name in _OUTPUTS if (file := given[name])}
    written = _write(result, {"page": page, "json": record, **requested})
    if settled(result["exit_code"]) != result["exit_code"]:
        document.note_lost_output(result)
        _write(result, written)
    _show(result, as_json, given["github"])
    if update_note:
        echo(printable(f"splitbrain: {update_note}"), err=True)
    return result["exit_code"]


def _probed(given: _Options, claim: str, plan: Plan, has_named_workload: bool) -> Plan:
    """Starts no system for a claim that `--only` leaves out."""
    if given["only"] and all(known_spelling(name.partition("/")[0], [claim]) != claim for name in given["only"]):
        return plan
    return probed_plan(plan, given["runs_root"], has_named_workload=has_named_workload)


def _run(cases: list[Case], settings: scheduler.Settings) -> tuple[list[CaseStatus], bool]:
    """Returns the status of each case, and whether the gate was interrupted."""
    try:
        with GateProgress(settings.budget_s, settings.cpu_budget_s) as progress:
            return scheduler.run_cases(cases, settings, progress.watch, progress.reducing.follow), False
    except scheduler.Interrupted as interrupt:
        echo("splitbrain: interrupted: the claims that were not decided are inconclusive", err=True)
        return interrupt.standings, True


def _report_problems(memory: Memory, result: GateDocument) -> None:
    for why in starmap(wording.damaged_failure, memory.damaged.items()):
        document.note_damaged_failure(result, why)
        echo(f"splitbrain: {why}", err=True)
    for message in memory.unadopted:
        echo(f"splitbrain: an earlier failure was not tried: {message}", err=True)
    if memory.problem:
        with saving():
            raise memory.problem


def _admitted(cases: list[Case], only: tuple[str, ...]) -> list[Case]:
    """Returns the selected cases. Raises `UsageError` if one is invalid or cannot run here."""
    known = {name for case in cases for name in (case.claim, case.name)}
    selected = {known_spelling(name, known) for name in only}
    if unknown := sorted(selected - known):
        raise UsageError(f"--only: {no_such('claim', unknown[0], known)}")
    cases = [case for case in cases if not only or case.claim in selected or case.name in selected]
    admitted: set[str] = set()
    for case in cases:
        if (plan := case.plan.to_yaml()) not in admitted:
            admitted.add(plan)
            try:
                admit(resolve(case.plan.model_copy(update={"expect": [case.expect.to_json()]})))
            except (Unsupported, UsageError) as problem:
                raise PlanError(f"{case.name}: {problem}", file=case.file, line=case.line) from problem
    return cases


def _update(path: Path, result: GateDocument, accepted: list[Accepted], standings: list[CaseStatus]) -> str:
    """Writes the baseline, and returns a note for the user."""
    broken, unidentified = [], set()
    for standing in standings:
        for failure in standing.acceptance.distinct_failures():
            if failure.identification and (doubt := failure.identification.doubt):
                unidentified.add(standing.case.name)
                what = f"{standing.case.name}: the failure of {failure.subject}"
                echo(printable(f"splitbrain: {what} was not added to the baseline, because {doubt}"), err=True)
            else:
                broken.append(failure)
    severities = {standing.case.name: standing.acceptance.severity for standing in standings if not standing.given_up}
    passed = {case["name"] for case in result["cases"] if case["verdict"] == "pass"}
    gone = []
    for entry, status in zip(accepted, result["baseline"], strict=True):
        has_lapsed = status["state"] == "expired" and entry.claim in passed
        is_replaced = status["state"] == "vague" and entry.claim not in unidentified
        if has_lapsed or is_replaced or status["state"] in ("absent", "unknown"):
            gone.append(entry)
    text = yaml_files.read_text(path) if path.exists() else ""
    of_cases = {standing.case.name: standing.acceptance for standing in standings}

    def completed(entry: Accepted) -> Accepted:
        return of_cases[entry.claim].completed(entry) if entry.claim in of_cases else entry

    renewed = baseline.renewed(accepted, broken, gone, date.today(), text, severities, completed)
    files.write(path, renewed)
    if renewed == text:
        return f"the baseline {path} is unchanged"
    note = f"wrote the baseline {path}"
    if result["verdict"] == "fail":
        note += "; this gate still exits with 1, because the changes apply only from the next gate"
    return note


def _write(result: GateDocument, paths: dict[str, Path]) -> dict[str, Path]:
    """Writes the result in each format to its path. Returns the paths that could be written."""
    written = {}
    for name, path in paths.items():
        with saving():
            if name == "page":
                path.parent.mkdir(parents=True, exist_ok=True)
                files.write(path, plugins.load("outputs", "gate")(result, path.parent))
                result["page"] = str(path)
            elif name == "json":
                path.parent.mkdir(parents=True, exist_ok=True)
                files.write(path, json.dumps(result, indent=1) + "\n")
            else:
                files.write(path, plugins.load("outputs", name)(result))
            written[name] = path
    return written


def _show(result: GateDocument, as_json: bool, github: bool | None) -> None:
    if as_json:
        echo(json.dumps(result))
    else:
        with saving():
            show.draw(outline(result))
    if github or (github is None and os.environ.get("GITHUB_ACTIONS") == "true"):
        with saving():
            plugins.load("outputs", "github")(result, os.environ)
