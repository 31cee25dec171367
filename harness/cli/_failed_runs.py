# mypy: disallow-any-explicit
"""Prints the finding of a failed run: the answer first, in about ten rows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from splitbrain.harness._explaining import finding_text
from splitbrain.harness._explaining.finding_text import Row
from splitbrain.harness.cli import show
from splitbrain.harness.cli._wrapping import print_row
from splitbrain.harness.cli.output import saving
from splitbrain.harness.contracts._checker_names import printed
from splitbrain.harness.contracts.verdict import Verdict

if TYPE_CHECKING:
    from rich.console import Console

    from splitbrain.harness.contracts._documents.finding import Finding
    from splitbrain.harness.running.results.outcome import Outcome

_OTHERS_MAX = 4


def show_run(outcome: Outcome, *, verbose: bool = False, without_faults: str = "") -> None:
    """Prints a run's finding. A run without one gets its claims and figures instead, and `verbose` adds them to it."""
    finding = outcome.finding
    if finding is None:
        show.outcome(outcome, without_faults=without_faults)
        return
    with saving():
        out = show.console()
        if unconnected := outcome.unconnected:
            has_remedy = unconnected.remedy in finding["conclusion"]
            warning = unconnected.message if has_remedy else unconnected.text
            print_row(out, "[bold yellow]warning:[/] ", show.plain(warning))
        print_row(out, f"{show.verdict(Verdict.FAIL.value)}  ", f"[bold]{show.plain(finding['headline'])}[/]")
        print_rows(out, finding_text.rows(finding))
        if not verbose:
            print_rows(out, _about_run(outcome, finding))
        print_rows(out, finding_text.next_rows(finding))
    if verbose:
        out.print()
        show.outcome(outcome)


def print_rows(out: Console, rows: Iterable[Row]) -> None:
    for row in rows:
        print_row(out, f"  {show.plain(row.head)}", show.plain(row.text), is_copied=row.is_copied)


def _about_run(outcome: Outcome, finding: Finding) -> Iterator[Row]:
    """Yields whatever else may change what the finding means, the setting of the run, and its report."""
    if others := _other_failures(outcome, finding):
        more = f" and {len(others) - _OTHERS_MAX} more" if others[_OTHERS_MAX:] else ""
        yield Row.labelled("also", ", ".join(others[:_OTHERS_MAX]) + more)
    yield from (Row.labelled("harness", line) for line in (outcome.problem or "").splitlines())
    yield from (Row.labelled("note", note) for note in outcome.notes)
    yield Row.labelled("run", show._setting(outcome.experiment.plan))
    folder = outcome.folder
    yield Row.labelled("report", str(folder.report if folder.report.exists() else folder.path), is_copied=True)


def _other_failures(outcome: Outcome, finding: Finding) -> list[str]:
    """Returns the names of the other failed tests, and of the other violated claims."""
    failed = [claim for claim in outcome.claims if claim.verdict is Verdict.FAIL]
    anomalies = [anomaly for claim in failed for anomaly in claim.anomalies if anomaly.message != finding["message"]]
    tests = [str(anomaly.details["test"]) for anomaly in anomalies if "test" in anomaly.details]
    claims = [printed(claim.id) for claim in failed if claim.id != finding["claim"]]
    return list(dict.fromkeys([*tests, *claims]))
