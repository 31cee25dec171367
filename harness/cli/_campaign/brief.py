# mypy: disallow-any-explicit
"""The text output of `splitbrain test`: the verdict first, and then the failure, or what was and was not tried."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import Path

from splitbrain.harness._explaining import finding_text
from splitbrain.harness._explaining.cause import is_ready_for_a_fix
from splitbrain.harness.batch._reducing import record
from splitbrain.harness.batch.campaign._overview.sentences import caveats, changes, missing_failovers
from splitbrain.harness.batch.campaign._recording.record import Run
from splitbrain.harness.batch.campaign._search.account import State
from splitbrain.harness.batch.campaign._search.schedule import AT_RANDOM
from splitbrain.harness.batch.campaign._search.scope import TOO_HARSH
from splitbrain.harness.cli import show
from splitbrain.harness.cli._campaign import fixes, summary, tables, wording
from splitbrain.harness.cli._campaign.next_step import Effort, next_step
from splitbrain.harness.cli._failed_runs import print_rows
from splitbrain.harness.cli._wrapping import print_row
from splitbrain.harness.contracts._checker_names import printed
from splitbrain.harness.contracts._documents.campaign import CampaignDocument, CampaignFailure
from splitbrain.harness.contracts._documents.experiments import ExperimentDocument
from splitbrain.harness.contracts.verdict import Verdict

_NAMES_MAX = 4
"""The number of claims, variants of faults or kinds of exit that are named. The page has all."""

_UNDESCRIBED = ("trial", AT_RANDOM)
"""The variants whose names say nothing about the fault."""

_Row = tuple[str, str]
"""A label, and its text without markup."""


def show_brief(
    found: CampaignDocument,
    runs_root: Path,
    target: str,
    passes: Sequence[Run],
    fix_rows: Iterable[_Row] = (),
    effort: Effort | None = None,
) -> None:
    """Prints the answer of a campaign that stops at its first failure.

    `passes` are the passing runs of this invocation, and `fix_rows` tell of its earlier failures.
    """
    out = show.console()
    failures = [failure for failure in found["failures"] if failure["here"]]
    print_row(out, f"{show.verdict(found['verdict'])}  ", _headline(found, failures, target))
    if failures:
        finding = failures[0].get("finding")
        print_rows(out, finding_text.rows(finding) if finding else ())
    elif obstacle := found.get("mistake") or next(iter(found["problems"]), None):
        for line in obstacle["why"].splitlines():
            print_row(out, "  ", show.plain(line))
    effort = effort or Effort()
    rows = _of_failures(found, failures, runs_root) if failures else _of_search(found, runs_root, passes, effort)
    out.print()
    _print_rows([*fix_rows, *rows])
    if not (failures or "mistake" in found) and (table := list(tables.table_lines(found, runs_root))):
        out.print()
        for line in table:
            out.print(line)


def _print_rows(rows: Iterable[_Row]) -> None:
    """Wraps sentences between words. A path or a command stays on one line, so that it can be copied."""
    out = show.console()
    for label, text in rows:
        print_row(
            out,
            f"  {label:8} ",
            show.plain(text),
            is_copied=label in ("report", "page", "keep") or text.startswith("splitbrain "),
        )


def _headline(found: CampaignDocument, failures: Sequence[CampaignFailure], target: str) -> str:
    if failures:
        return f"[bold]{show.plain(summary.first_line(wording.headline(failures[0])))}[/]"
    outcomes = {Verdict.PASS.value: "no claim was violated", Verdict.ERROR.value: "the test could not be carried out"}
    outcome = outcomes.get(found["verdict"], "too little was tested")
    outcome = fixes.outcome(found, outcome)
    stopped = "; stopped early" if found.get("stopped") else ""
    return f"[bold]{show.plain(target)}[/]: {outcome} in {_effort(found)}{stopped}"


def _effort(found: CampaignDocument) -> str:
    return f"{wording.runs(found['runs'] + found['measuring']['runs'])} ({found['seconds']:.0f} s)"


def _of_failures(found: CampaignDocument, failures: Sequence[CampaignFailure], runs_root: Path) -> Iterator[_Row]:
    failure, *others = failures
    faults = ", ".join(failure["nemeses"])
    under = f"under {faults}" if faults else "without any fault"
    again = "again " if failure["times"] > failure["here"] else ""
    if "finding" not in failure:
        yield "claim", wording.in_words(failure)
    yield "found", f"{again}with {failure['workload']} {under}, in {_effort(found)}"
    symptoms = (f"{printed(other['claim'])}: {other['anomaly']}" for other in (*failure.get("also", ()), *others))
    if also := list(dict.fromkeys(symptoms)):
        yield "also", _listed(also, "; ")
    if not failure["run"]:
        return
    folder = runs_root / failure["run"]
    finding = failure.get("finding")
    yield "report", str(folder / (finding.get("smallest", "") if finding else "") / "report.html")
    if finding and is_ready_for_a_fix(finding["cause"]):
        yield "next", "fix it, and repeat this command: it will say whether the failure is gone"
    elif finding:
        yield "next", finding["next"]


def _of_search(found: CampaignDocument, runs_root: Path, passes: Sequence[Run], effort: Effort) -> Iterator[_Row]:
    if "mistake" in found:
        yield "next", next_step(found, runs_root, effort)
        return
    if not found["problems"]:
        yield from (("because", obstacle) for obstacle in summary.obstacles(found))
        yield from _coverage(found, passes)
    for failure in found["failures"][:1] if "fixes" not in found else ():
        command = shlex.join(["splitbrain", "verify", str(runs_root / failure["run"])])
        advice = f"; `{command}` tells whether that is fixed" if (runs_root / failure["run"]).is_dir() else ""
        if not (runs_root / failure["run"] / record.FILE).exists():  # otherwise, `test` has compared the counts
            yield "earlier", f"{printed(failure['claim'])} was violated before{advice}"
    if found.get("page"):
        yield "page", str(found["page"])
    yield "next", next_step(found, runs_root, effort)


def _coverage(found: CampaignDocument, passes: Sequence[Run]) -> Iterator[_Row]:
    """`held` and the faults in `tried` are about this invocation, and the rest is about the current build."""
    experiments = [experiment for account in found["experiments"].values() for experiment in account["each"]]
    tried = [experiment for experiment in experiments if experiment["state"] != State.UNTRIED.value]
    untried = [experiment for experiment in experiments if experiment["state"] == State.UNTRIED.value]
    if not found["failures"]:  # after a fix, the change is no news
        yield from (("changed", sentence) for sentence in changes(found).values())
    unchecked = {claim["claim"] for claim in found["unchecked"]}
    if held := sorted({printed(claim) for run in passes for claim in run.claims if claim not in unchecked}):
        yield "held", _listed(held)
    loads = sorted({run.schedule for run in passes if run.schedule and run.searches and not run.nemeses})
    families = sorted({family for run in passes for family in run.applied})
    names = ", ".join(dict.fromkeys([*loads, *families]))
    calls = found["total"]["calls"] - max((change["call"] for change in found.get("changes", ())), default=0)
    in_all = f", in {calls} invocations" if calls > 1 else ""
    count = f" ({len(tried):,} of {len(experiments):,} combinations of claim, fault and place{in_all})"
    yield "tried", (names or "nothing") + (count if experiments else "")
    yield from (("load", item["text"]) for item in found["overload"])
    met = {*families, *(family for row in found["situations"] for family in row["faults"])}
    for place, gap in enumerate([*_untried(tried, untried, met), *_too_harsh(found)]):
        yield "" if place else "untried", gap
    yield from (("failover", sentence) for sentence in missing_failovers(found).values())
    yield from ((caveat.label, caveat.text) for caveat in caveats(found, _NAMES_MAX))


def _untried(
    tried: Sequence[ExperimentDocument], untried: Sequence[ExperimentDocument], met: Collection[str]
) -> Iterator[str]:
    """Yields the widest gaps first. The account lists the likeliest faults first, and each line keeps that order.

    `met` has the families that the line `tried` or the table names. Only variants of them are called untried.
    """
    with_fault = set(_claims(experiment for experiment in tried if experiment["family"]))
    claims = _claims(experiment for experiment in untried if experiment["family"])
    if unchecked := [claim for claim in claims if claim not in with_fault]:
        yield f"claims, under any fault: {_listed(unchecked)}"
    families = {*met, *(experiment["family"] for experiment in tried)}
    planned = dict.fromkeys(experiment["family"] for experiment in untried)
    if absent := [family for family in planned if family and family not in families]:
        yield f"faults: {', '.join(absent)}"
    made = set(map(_variant, tried))
    described = (experiment for experiment in untried if not experiment["variant"].startswith(_UNDESCRIBED))
    variants = dict.fromkeys(_variant(experiment) for experiment in described if experiment["family"] in families)
    if likeliest := [variant for variant in variants if variant not in made]:
        yield f"likeliest variants: {_listed(likeliest)}"
    elif untried and not (unchecked or absent):
        yield f"{len(untried):,} combinations of faults that were tried with other claims, or in other places"


def _too_harsh(found: CampaignDocument) -> Iterator[str]:
    """Yields the claimed faults that no further invocation will try."""
    for account in found["experiments"].values():
        planned = {experiment["family"] for experiment in account["each"]}
        harsh = [fault["family"] for fault in account["impossible"] if fault["why"] == TOO_HARSH]
        if never_planned := [family for family in harsh if family not in planned]:
            yield f"faults that are too harsh for claims about time: {', '.join(never_planned)}"


def _variant(experiment: ExperimentDocument) -> str:
    return f"{experiment['family']} ({experiment['variant']})" if experiment["family"] else experiment["variant"]


def _claims(experiments: Iterable[ExperimentDocument]) -> list[str]:
    return list(dict.fromkeys(printed(experiment["claim"]) for experiment in experiments))


def _listed(names: Sequence[str], separator: str = ", ") -> str:
    more = len(names) - _NAMES_MAX
    return separator.join(names) if more <= 1 else f"{separator.join(names[:_NAMES_MAX])} and {more:,} more"
