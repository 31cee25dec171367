# mypy: disallow-any-explicit
"""Takes an experiment to its verdict, and explains the run if it has failed."""

from __future__ import annotations

import logging
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path

from splitbrain.harness._explaining import violation_messages
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.contracts.explaining import explaining
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running._launch.run import keep, launch, record_and_judge
from splitbrain.harness.running.execution.lifecycle import Progress
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.results.outcome import Outcome

REPEATING_SHARE = 5
REPEATING_S_MIN = 20.0
"""The settings that limit the time for replaying a failed run.

The limit is `REPEATING_SHARE` times the run's duration, but at least `REPEATING_S_MIN` seconds. The margin allows for
the cost of recording messages and for a busier machine.
"""

_log = logging.getLogger("splitbrain")


def execute(
    experiment: Experiment, runs_root: Path, progress: Progress | None = None, *, with_replay: bool = True
) -> Outcome:
    """Executes and judges an experiment in a new directory under `runs_root`.

    Without `with_replay`, the caller can announce the verdict first, and then call `explain`.

    Raises `Unsupported` or `UsageError` before anything starts; later failures are reported in the outcome. On Ctrl-C
    or SIGTERM, removes the cluster, saves the history and re-raises the interruption.
    """
    with launch(experiment, runs_root, is_kept=True) as run:
        outcome = keep(record_and_judge(run.experiment, run.folder, progress))
    return explain(outcome, progress) if with_replay else outcome


def needs_replay(outcome: Outcome) -> bool:
    """Returns whether a failed run should be replayed to capture the messages around its violations."""
    if outcome.history is None or outcome.verdict is not Verdict.FAIL:
        return False
    if issubclass(outcome.experiment.cluster_class, SupervisedCluster):
        return "quota" not in outcome.stats
    return violation_messages.can_retrace(outcome.experiment, outcome.claims)


def explain(outcome: Outcome, progress: Progress | None = None) -> Outcome:
    """Replays a failed simulated run to record its messages, and returns the outcome with its finding.

    The finding is stored, and the report is written again. The replay takes at least as long as the run. If it fails,
    the error is logged, and the finding does without the messages.
    """
    record_messages(outcome, progress)
    outcome = with_finding(outcome)
    if outcome.finding and needs_replay(outcome):
        with _logging_errors(outcome, "the report has no message diagram"):
            plugins.load("reports", "html")(outcome.folder.path)
    return outcome


def with_finding(outcome: Outcome) -> Outcome:
    """Gives a failed run its finding, from what the run has recorded so far, and stores it. Errors are only logged."""
    if outcome.verdict is not Verdict.FAIL or outcome.history is None:
        return outcome
    with _logging_errors(outcome, "the finding was not saved"):
        from splitbrain.harness._explaining.finding import Findings, store  # a passing run needs no story

        outcome = replace(outcome, finding=Findings.of_outcome(outcome, outcome.history).revised(None))
        if outcome.finding and outcome.folder.verdict.exists():
            store(outcome.folder, outcome.finding)
    return outcome


def record_messages(outcome: Outcome, progress: Progress | None = None) -> None:
    """Replays a failed simulated run, and stores its messages and disk calls. Errors are only logged."""
    if outcome.history is None or not needs_replay(outcome):
        return
    if progress:
        progress.phase("replaying for the messages")
    folder = outcome.folder
    limit_s = max(REPEATING_S_MIN, REPEATING_SHARE * outcome.stats.get("wall_s", 0.0))
    with _logging_errors(outcome, "the report has no message diagram"):
        lines = violation_messages.retrace(
            outcome.experiment, outcome.history, outcome.claims, folder.path.name, limit_s=limit_s, folder=folder
        )
        if lines:
            folder.write(folder.messages, "".join(lines))


def _logging_errors(outcome: Outcome, consequence: str) -> AbstractContextManager[None]:
    return explaining(consequence, lambda why: _log.warning("%s", outcome.experiment.confidential.hide(why)))
