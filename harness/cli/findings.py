# mypy: disallow-any-explicit
"""The `splitbrain findings` command."""

import json
import math
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.cli.options import LATEST, batch_options, json_option, limit_s, runs_option, tries_option
from splitbrain.harness.terminal.output import echo, saving, say

if TYPE_CHECKING:
    from splitbrain.harness.basics.process import Cost
    from splitbrain.harness.batch.budget import Budget
    from splitbrain.harness.campaign.results import Finding
    from splitbrain.harness.documents.campaign import FindingDocument, FindingsDocument
    from splitbrain.harness.search.record import Record

_STEP = "2m"
"""The wall time for shrinking one failure, and again for explaining it, if the command has no `--budget`."""

_STEP_S_MIN = 10.0
"""A step gets this much if it is left, and later steps get nothing. With less, it would barely start its workers."""

_USEFUL_S = 3.0
"""With less than this, a step cannot start its workers, finish a run and write a report."""


@click.command("findings")
@click.argument("campaign", required=False)
@tries_option(100)
@batch_options(shown=f"{_STEP} for each step")
@runs_option
@json_option
def command(
    campaign: str | None,
    tries: int,
    budget: str | None,
    runs_root: Path,
    as_json: bool,
    jobs: int | None = None,
    cpu_budget: str | None = None,
) -> int:
    """Shrink and explain each distinct failure that CAMPAIGN found, and write a short Markdown report for each.

    A report lists the software versions, the faults, the evidence and the commands that replay the failure. CAMPAIGN
    defaults to the most recent campaign. The exit code is 1 if the campaign found a failure. The isolation table of a
    database is written too. --tries also limits the runs that explain a failure, and 0 leaves out both steps.

    \b
    Examples:
      splitbrain findings
      splitbrain findings nightly --budget 10m
    """
    from splitbrain.harness.basics.text import printable
    from splitbrain.harness.batch.budget import Budget
    from splitbrain.harness.campaign.results import findings
    from splitbrain.harness.terminal.run_screen import workload_in_words

    whole = Budget(limit_s(budget), limit_s(cpu_budget))
    name, record = _record(runs_root, campaign)
    reported = []
    distinct = findings(record.runs)
    for place, finding in enumerate(distinct):
        reported.append(one := _report(finding, runs_root, tries, whole, len(distinct) - place, jobs))
        if not as_json:
            where = f"report: {one['report']}" if one["report"] else f"no report: {one['problem']}"
            about = f" ({one['subject']})" if one["subject"] else ""
            claim = printed_checker_name(one["claim"])
            workload = workload_in_words([one["workload"]])
            say(printable(f"{one['target']}: {claim}: {one['anomaly']}, with {workload}{about}"))
            say(printable(f"  {where}"))
    code = 1 if reported else 0
    table = _write_isolation_table(name, record, runs_root)
    if as_json:
        document: FindingsDocument = {"name": name, "findings": reported, "isolation": table or None, "exit_code": code}
        echo(json.dumps(document))
        return code
    if not reported:
        say(printable(f"campaign {name} has no failures"))
    if table:
        echo(printable(f"isolation table: {table}"))
    return code


def _write_isolation_table(name: str, record: Record, runs_root: Path) -> str:
    """Returns the path of the file, or "" if the campaign has no such table or it cannot be written."""
    from splitbrain.harness.basics import plugins
    from splitbrain.harness.campaign.isolation import isolation_table
    from splitbrain.harness.search.record import FOLDER

    if rows := isolation_table(record):
        with saving():
            write = plugins.load("outputs", "splitbrain.reports.campaign.page:write_isolation")
            return str(write(runs_root / FOLDER / name / "isolation.md", rows, runs_root))
    return ""


def _record(runs_root: Path, name: str | None) -> tuple[str, Record]:
    """Returns the name and record of a campaign, by default the most recent. Raises `UsageError` if none is found."""
    from splitbrain.harness.basics.errors import UsageError
    from splitbrain.harness.basics.text import did_you_mean, name_list
    from splitbrain.harness.search import record, recorded_run

    files = {
        file.parent.name: file
        for file in (runs_root / record.FOLDER).glob(f"*/{recorded_run.RECORD_FILE}")
        if file.is_file()
    }
    if not files:
        raise UsageError(
            f"{runs_root} has no campaign: start one with `splitbrain campaign`, or set the directory with --runs"
        )
    if name is None or (name == LATEST and name not in files):
        name = max(files, key=lambda campaign: files[campaign].stat().st_mtime)
        echo(f"using the latest campaign: {name}", err=True)
    if name not in files:
        raise UsageError(
            f"{runs_root} has no campaign {name!r}: {did_you_mean(name, files)}available: {name_list(files)}"
        )
    with files[name].open("rb") as file:
        return name, record.Record.read(record.lines(file), str(files[name]))


def _share(whole: Budget, steps: int, step: str) -> Cost | None:
    """Returns the budget of the next of some steps, or None if too little is left for it."""
    from splitbrain.harness.basics.process import Cost

    left = whole.left
    if not Cost(_USEFUL_S, _USEFUL_S).is_below(left):
        echo(f"note: the budget left no time for {step}", err=True)
        return None
    share = Cost(max(left.wall_s / steps, _STEP_S_MIN), max(left.cpu_s / steps, _STEP_S_MIN)).at_most(left)
    return share if math.isfinite(share.wall_s) else Cost(limit_s(_STEP), share.cpu_s)


def _report(
    finding: Finding, runs_root: Path, tries: int, whole: Budget, findings_left: int, jobs: int | None
) -> FindingDocument:
    """Shrinks and explains one failure with its share of the budget, and writes its report.

    An error is returned instead of raised, so that the other failures still get reports.
    """
    from splitbrain.harness.basics.errors import SplitbrainError
    from splitbrain.harness.batch.budget import Budget
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.campaign import fixes
    from splitbrain.harness.cli.explain import explained
    from splitbrain.harness.cli.shrink import REPEATS
    from splitbrain.harness.failures.shrink import Shrinker

    failure, first = finding.failure, finding.runs[0]
    document: FindingDocument = {
        "fingerprint": finding.fingerprint,
        "target": first.target,
        "workload": first.workload,
        "claim": failure.claim,
        "anomaly": failure.anomaly,
        "subject": failure.subject,
        "cause": failure.cause,
        "run": None,
        "report": None,
        "problem": None,
    }
    try:
        folder = fixes.saved_run(finding, runs_root)
        if tries:
            known = KnownFailure.of(folder, failure.claim, "shrink", failure.subject)
            known = replace(known, cause=failure.cause, anomaly=failure.anomaly)
            if share := _share(whole, 2 * findings_left, f"shrinking {folder.path}"):
                shrinker = Shrinker(folder, known, tries, Budget(share.wall_s, share.cpu_s), REPEATS)
                shrinker.search(jobs)
                if shrinker.has_smaller_plan and (outcome := shrinker.saved_run(runs_root)):
                    folder = outcome.folder
            if share := _share(whole, 2 * findings_left - 1, f"explaining {folder.path}"):
                explained(folder, known.in_run(folder), share.wall_s, tries, jobs=jobs, cpu_budget_s=share.cpu_s)
        return document | {"run": str(folder.path), "report": str(fixes.write_up(finding, folder))}
    except SplitbrainError as problem:
        return document | {"problem": str(problem)}
