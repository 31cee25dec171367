"""Tells of a violation at once, and shows the progress of its reduction."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from splitbrain.harness._explaining.runs import explain, with_finding
from splitbrain.harness.cli.live import replay_for_messages
from splitbrain.harness.cli.output import echo
from splitbrain.harness.cli.ticker import Ticker
from splitbrain.harness.clusters.linux.interruption import termination_as_interrupt
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.verdict import Verdict

if TYPE_CHECKING:
    from splitbrain.harness.batch._reducing.reduction import Reduction
    from splitbrain.harness.contracts._documents.finding import Finding
    from splitbrain.harness.running.results.outcome import Outcome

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
    from splitbrain.harness._explaining.finding import stored_finding  # a passing run needs no story and no workers
    from splitbrain.harness.batch._reducing import automatic

    folder, finding = outcome.folder, None
    if automatic.is_enabled(outcome.experiment.plan) and folder.verdict.exists():
        finding = with_finding(outcome).finding
    if finding is None or not finding["anomaly"]:
        return replay_for_messages(outcome)
    reducing = Reducing()
    try:
        with termination_as_interrupt(), _Progress(reducing):
            reducing.announce(finding)
            explain(outcome)
            automatic.reduce(folder, finding, follow=reducing.follow)
    except KeyboardInterrupt:
        echo(INTERRUPTED, err=True)
    return replace(outcome, finding=stored_finding(folder) or finding)
