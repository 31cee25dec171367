# mypy: disallow-any-explicit
"""Prints the finding of a failed run, and the progress of the runs that examine it."""

import math
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from splitbrain.harness.basics import process
from splitbrain.harness.basics.outline import Block, Outline, Row, Section
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.process import termination_as_interrupt
from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining import cause
from splitbrain.harness.explaining.runs import explain, with_finding
from splitbrain.harness.terminal import run_screen, show
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.terminal.progress import Ticker, replay_for_messages
from splitbrain.harness.terminal.show import print_row

if TYPE_CHECKING:
    from splitbrain.harness.batch.failure_identity import KnownFailure
    from splitbrain.harness.documents.run import Finding
    from splitbrain.harness.failures.record import Explanation
    from splitbrain.harness.failures.reduction import Reduction
    from splitbrain.harness.running.outcome import Outcome


# Prints the finding of a failed run: the answer first, in about ten rows.

_OTHERS_MAX = 4


def show_run(outcome: Outcome, *, verbose: bool = False, without_faults: str = "") -> None:
    """Prints a run's finding. A run without one gets its claims and figures instead, and `verbose` adds them to it."""
    finding = outcome.finding
    if finding is None:
        run_screen.outcome(outcome, without_faults=without_faults, verbose=verbose)
        return
    with saving():
        if "smallest" in finding:
            from splitbrain.harness.failures.findings import presented

            finding = presented(outcome.folder, finding)
        out = show.console()
        if unconnected := outcome.unconnected:
            print_row(out, "[bold yellow]warning:[/] ", show.plain(unconnected.text))
        about = [] if verbose else _about_run(outcome, finding)
        rows = [*cause.finding_rows(finding), *about, *cause.next_rows(finding)]
        show.draw(Outline("", Verdict.FAIL.value, finding["headline"], "", rows))
    if verbose:
        out.print()
        run_screen.outcome(outcome)


def show_explanation(explanation: Explanation, folder: RunFolder, failure: KnownFailure) -> None:
    """Prints the finding of a failure, followed by what `explain` has measured."""
    from splitbrain.harness.explaining.finding import Findings
    from splitbrain.harness.failures.findings import presented

    finding = Findings.read(folder).leading(failure.claim, failure.matches)
    finding = finding and presented(folder, finding)
    report = RunFolder(folder.path / finding.get("smallest", "")).report if finding else folder.report
    measured = [Row("", sentence) for sentence in explanation.sentences]
    measured += [Row.quoted(f"{line.source}: {line.text}") for line in explanation.lines]
    measured.append(Row.labelled("report", str(report), is_copied=True))
    blocks: list[Block] = [*(cause.finding_rows(finding) if finding else ()), Section("", measured)]
    show.draw(Outline("", Verdict.FAIL.value if finding else "", finding["headline"] if finding else "", "", blocks))


def _about_run(outcome: Outcome, finding: Finding) -> Iterator[Row]:
    """Yields whatever else may change what the finding means, the setting of the run, and its report."""
    if others := _other_failures(outcome, outcome.finding or finding):
        more = f" and {len(others) - _OTHERS_MAX} more" if others[_OTHERS_MAX:] else ""
        yield Row.labelled("also", ", ".join(others[:_OTHERS_MAX]) + more)
    yield from (Row.labelled("harness", line) for line in (outcome.problem or "").splitlines())
    yield from (Row.labelled("note", note) for note in outcome.notes)
    yield Row.labelled("run", run_screen._setting(outcome.experiment.plan))
    folder = RunFolder(outcome.folder.path / finding.get("smallest", ""))
    yield Row.labelled("report", str(folder.report if folder.report.exists() else folder.path), is_copied=True)


def _other_failures(outcome: Outcome, finding: Finding) -> list[str]:
    """Returns the names of the other failed tests, and of the other violated claims."""
    failed = [claim for claim in outcome.claims if claim.verdict is Verdict.FAIL]
    anomalies = [anomaly for claim in failed for anomaly in claim.anomalies if anomaly.message != finding["message"]]
    tests = [str(anomaly.details["test"]) for anomaly in anomalies if "test" in anomaly.details]
    claims = [printed_checker_name(claim.id) for claim in failed if claim.id != finding["claim"]]
    return list(dict.fromkeys([*tests, *claims]))


# Tells of a violation at once, and shows the progress of its reduction.

INTERRUPTED = "splitbrain: the replays were interrupted; `splitbrain explain` continues them"


class Reducing:
    """The part of a progress line that follows the reductions of one command."""

    def __init__(self) -> None:
        self._reduction: Reduction | None = None
        self._announced: set[str] = set()

    def announce(self, finding: Finding) -> None:
        """Prints a violation, unless it was printed before. On a terminal, it appears above the progress line."""
        if finding["headline"] not in self._announced:
            self._announced.add(finding["headline"])
            echo(f"found a violation: {printable(finding['headline'])}", err=True)

    def follow(self, finding: Finding, reduction: Reduction) -> None:
        self.announce(finding)
        self._reduction = reduction

    def line(self) -> str:
        """Returns the progress of the current reduction, or an empty string before the first."""
        return f"reducing the failure: {self._reduction.status}; Ctrl-C skips this" if self._reduction else ""


class _Progress(Ticker):
    def __init__(self, reducing: Reducing) -> None:
        super().__init__()
        self._reducing = reducing

    def line(self) -> str:
        return self._reducing.line() or "replaying the run to record its network messages"


def explained(outcome: Outcome) -> Outcome:
    """Returns the outcome of a run with its finding. A failed simulation is reduced first; Ctrl-C ends only that."""
    if outcome.verdict is not Verdict.FAIL:
        return outcome
    from splitbrain.harness.explaining.finding import stored_finding  # a passing run needs no story and no workers
    from splitbrain.harness.failures import findings

    folder, finding = outcome.folder, None
    if findings.is_reduction_enabled(outcome.experiment.plan) and folder.verdict.exists():
        finding = with_finding(outcome).finding
    if finding is None or not finding["anomaly"]:
        return replay_for_messages(outcome)
    reducing = Reducing()
    try:
        with termination_as_interrupt(), _Progress(reducing):
            reducing.announce(finding)
            explain(outcome)
            findings.reduce_finding(folder, finding, follow=reducing.follow)
    except KeyboardInterrupt:
        echo(INTERRUPTED, err=True)
    return replace(outcome, finding=stored_finding(folder) or finding)


class AttemptsProgress(Ticker):
    """A context manager that shows the current stage, the number of runs, and the budget used."""

    def __init__(
        self, activity: str, stage: Callable[[], str], budget_s: float, cpu_budget_s: float = math.inf
    ) -> None:
        super().__init__()
        self._activity, self._stage, self._budget_s = activity, stage, budget_s
        self._cpu_budget_s = cpu_budget_s
        self._began = time.monotonic()
        self._runs = 0

    def tell(self, _plan: object) -> None:
        self._runs += 1

    def line(self) -> str:
        used_s = time.monotonic() - self._began
        used = f"{used_s:.0f} s of at most {self._budget_s:.0f} s"
        if math.isfinite(self._cpu_budget_s):
            used += f", {process.total_cpu_s():.0f} of at most {self._cpu_budget_s:.0f} CPU s"
        return f"{self._activity}: {self._stage()}; run {self._runs}, {used}"
