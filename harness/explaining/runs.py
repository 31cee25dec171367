# mypy: disallow-any-explicit
"""Takes an experiment to its verdict. If the run fails, replays it to record its messages, and explains it."""

import logging
import math
from collections.abc import Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import ClusterError, SplitbrainError, Unsupported, UsageError, explaining
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import COMMAND
from splitbrain.harness.history.history import History
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.replay.replayers import KeepingTap, Listener, Overhearing, save_traffic
from splitbrain.harness.replay.supervisor_logs import DiskQuery, is_worth_logging
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.lifecycle import Progress
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import keep, launch, record_and_judge
from splitbrain.harness.timeline import exchanges
from splitbrain.harness.timeline.entries import moment_ns, stored_violations
from splitbrain.harness.traffic.recording import SCENES_MAX, Scene, stored_lines
from splitbrain.harness.verdicts.judge import Judged, violations
from splitbrain.harness.verdicts.witness import invocations_of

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
    if outcome.experiment.cluster_class.is_supervised:
        return "quota" not in outcome.stats
    return can_retrace(outcome.experiment, outcome.claims)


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
        from splitbrain.harness.explaining.finding import (
            Findings,
            store,  # a passing run needs no story
        )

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
        lines = retrace_messages(
            outcome.experiment, outcome.history, outcome.claims, folder.path.name, limit_s=limit_s, folder=folder
        )
        if lines:
            folder.write(folder.messages, "".join(lines))


def _logging_errors(outcome: Outcome, consequence: str) -> AbstractContextManager[None]:
    return explaining(consequence, lambda why: _log.warning("%s", outcome.experiment.confidential.hide(why)))


# Captures the messages around a violation by replaying the failed run in the simulator.
#
# The simulator does not store messages: a run sends hundreds of thousands per minute, most runs pass, and the relevant
# messages are known only after the history is judged. A ring buffer would slow every run, and would usually overwrite
# the relevant messages before the violation is found. A simulated run is deterministic, so a failed run is instead
# replayed with recording enabled, up to the last violation to be shown. The replay roughly doubles the time of a failed
# run and costs a passing run nothing. It yields the messages for the diagrams (`harness.traffic.recording`), and the
# exchanges and the capture for the timeline (`harness.timeline`).
#
# The history of the replay must match the original byte for byte. If the histories differ, an explanation is stored
# instead of the messages.

_DIVERGED = "the replay diverged from the recorded run, so its messages are unknown"

_AFTER_NS = 1_000_000_000
"""The exchanges are recorded until this long after the last violation."""


def can_retrace(experiment: Experiment, claims: Sequence[Judged]) -> bool:
    """Returns whether a replay can capture messages for the run's violations."""
    kind = experiment.cluster_class
    return kind.is_supervised or (kind.is_simulated and bool(violations(claims)))


def has_diagram(history: History, anomaly: Anomaly) -> bool:
    """Returns whether the messages during a violation's operations are worth drawing.

    A test command only observes damage that was done earlier, so its own messages explain nothing.
    """
    return any(history[row].f != COMMAND for row in invocations_of(history, anomaly))


def retrace_messages(
    experiment: Experiment,
    history: History,
    claims: Sequence[Judged],
    run_id: str,
    *,
    limit_s: float,
    folder: RunFolder | None = None,
) -> list[str]:
    """Replays a run and returns the lines of messages.jsonl. Writes the exchanges and the capture to `folder`.

    The replay ends after the last violation. It is abandoned after `limit_s` seconds of
    real time. Returns no lines if there is nothing to record.
    """
    anomalies = [anomaly for _, anomaly in violations(claims)]
    drawn = [anomaly for anomaly in anomalies[:SCENES_MAX] if has_diagram(history, anomaly)]
    scenes = [scene for anomaly in drawn if (scene := Scene.of(history, anomaly))]
    if not can_retrace(experiment, claims) or not (scenes or folder):
        return []
    last_ns = history.column("time")[-1]
    moments_ns = [moment_ns(history, anomaly) for anomaly in anomalies]
    end_ns = min(last_ns, max(moments_ns, default=last_ns) + _AFTER_NS)
    try:
        follower = _follower(scenes, resolve(experiment.plan), limit_s, end_ns if folder else 0, moments_ns)
        if isinstance(follower, Overhearing) and folder:
            follower.disk_query = _disk_query(experiment, history, anomalies)
            if experiment.message_log:
                follower.use_log(experiment.message_log, folder, experiment.disk_log)
        why = "" if follower.follow(history, run_id) else _DIVERGED
    except TimeoutError:
        why = f"the replay timed out after {limit_s:.0f} s"
    except (SplitbrainError, OSError) as problem:
        why = f"the run could not be replayed: {experiment.confidential.hide(str(problem))}"
    if why:
        if folder:
            exchanges.write_exchanges(folder, [], [f"The exchanges are not shown: {why}."])
        return list(stored_lines([], why))
    if folder:
        save_traffic(folder, follower, experiment, last_ns)
    return list(stored_lines(follower.tap.kept()))


def record_exchanges(run: RunFolder) -> None:
    """Replays a stored run to its end, whatever its verdict, and writes its exchanges and its capture.

    Raises `Unsupported` for a run on a real cluster, and `ClusterError` if the replay diverges.
    """
    experiment = resolve(stored.plan_to_repeat(run))
    if not experiment.cluster_class.is_simulated:
        raise Unsupported(f"exchanges are recorded only in the simulator, not on {experiment.plan.cluster.name}")
    admit(experiment)
    if not len(history := History.read(run.history)):
        raise UsageError(f"{run.path} cannot be replayed: its history is empty")
    last_ns = history.column("time")[-1]
    anomalies = [anomaly for _, anomaly in stored_violations(run)]
    moments_ns = [moment_ns(history, anomaly) for anomaly in anomalies]
    follower = _follower((), experiment, math.inf, last_ns, moments_ns)
    if isinstance(follower, Overhearing):
        follower.disk_query = _disk_query(experiment, history, anomalies)
    if not follower.follow(history, run.path.name):
        raise ClusterError(f"{_DIVERGED}; `splitbrain replay` shows where and why")
    save_traffic(run, follower, experiment, last_ns)


def _disk_query(experiment: Experiment, history: History, anomalies: Sequence[Anomaly]) -> DiskQuery | None:
    """Asks for the disk calls until the violations whose stories may open the output, and for their values."""
    from splitbrain.harness.explaining.story import sought_values  # slow to import
    from splitbrain.harness.running.assessment import ANOMALIES_MAX

    if not is_worth_logging(history):
        return None
    first = anomalies[:ANOMALIES_MAX]
    end_ns = max((moment_ns(history, anomaly) for anomaly in first), default=history.column("time")[-1])
    log_files = experiment.target.log_files
    return DiskQuery(end_ns + _AFTER_NS, sought_values(history, first), experiment.plan.value_size or 0, log_files)


def _follower(
    scenes: Sequence[Scene], experiment: Experiment, limit_s: float, end_ns: int, moments_ns: Sequence[int]
) -> Overhearing | Listener[KeepingTap]:
    if experiment.cluster_class.is_supervised:
        return Overhearing(scenes, experiment, limit_s, end_ns, moments_ns)
    end_ns = max([end_ns, *(scene.end_ns for scene in scenes)])
    return Listener(KeepingTap(scenes, end_ns, experiment.confidential.hide, moments_ns), end_ns, experiment, limit_s)
