"""Executes a run and judges its history.

A run creates the cluster, deploys the target, applies load and faults in parallel, heals all faults, waits for the
cluster to settle, reads every key from every worker, collects the logs and removes the cluster. If a step fails, the
cluster is still removed and the partial history is still judged, because a violation recorded before a harness failure
remains a violation.
"""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Mapping
from dataclasses import replace
from functools import reduce
from operator import getitem
from pathlib import Path
from typing import Any, TypeVar

from splitbrain.harness.clusters.supervised import refusals
from splitbrain.harness.contracts import faults, plugins
from splitbrain.harness.contracts._draws import requests
from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.contracts.errors import HarnessError, HealError, NodeError, QuotaExceeded
from splitbrain.harness.contracts.explaining import explaining
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._failures.crashes import crashes
from splitbrain.harness.running._launch.learning import informed
from splitbrain.harness.running._launch.playing import play
from splitbrain.harness.running._replay import violation_messages
from splitbrain.harness.running.execution._observing.quotas import shorten_logs
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.execution.lifecycle import Progress
from splitbrain.harness.running.execution.streaming import Watched, ending, watching
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._secrets import unmasked
from splitbrain.harness.running.results import default_claims, likely_mistakes, node_errors
from splitbrain.harness.running.results.heal_failures import heal_failures
from splitbrain.harness.running.results.outcome import Outcome as Outcome
from splitbrain.harness.running.run_directory import RunFolder

REPEATING_SHARE = 5
REPEATING_S_MIN = 20.0
"""The settings that limit the time for replaying a failed run.

The limit is `REPEATING_SHARE` times the run's duration, but at least `REPEATING_S_MIN` seconds. The margin allows for
the cost of recording messages and for a busier machine.
"""

_T = TypeVar("_T")
_log = logging.getLogger("splitbrain")


def execute(experiment: Experiment, runs_root: Path, progress: Progress | None = None) -> Outcome:
    """Executes and judges an experiment in a new directory under `runs_root`.

    Raises `Unsupported` or `UsageError` before anything starts; later failures are reported in the outcome. On Ctrl-C
    or SIGTERM, removes the cluster, saves the history and re-raises the interruption.
    """
    outcome = decide(experiment, runs_root, progress)
    explain(outcome, progress)
    return outcome


def decide(experiment: Experiment, runs_root: Path, progress: Progress | None = None) -> Outcome:
    """Executes and judges an experiment like `execute`, but does not replay a failed run.

    The caller can show the verdict, and then call `explain` for the replay.
    """
    admit(experiment)
    experiment = informed(experiment, runs_root)
    plan = experiment.plan
    watched = _watched(experiment, progress)
    folder = RunFolder.create(runs_root, plan.target.name, plan.seed)
    plan_file.write(folder, plan)
    experiment.cluster_class.sweep()
    return keep(attempt(experiment, folder, progress, watched))


def _watched(experiment: Experiment, progress: Progress | None) -> Mapping[str, Watched]:
    """Returns the claims to check during the run.

    These checks are used either to stop the run at the first violation, or to show live progress.
    """
    if experiment.plan.stop_on_violation:
        return ending(experiment)
    return watching(experiment) if progress and progress.event else {}


def attempt(
    experiment: Experiment,
    folder: RunFolder,
    progress: Progress | None = None,
    watched: Mapping[str, Watched] | None = None,
) -> Outcome:
    """Executes and judges an experiment. Call `admit` first. Writes only the history and the logs to `folder`."""
    started = time.monotonic()
    problem, unhealed, stop = None, None, None
    stats: dict[str, Any] = {}
    try:
        stop = play(experiment, folder, progress, watched or {})
    except HealError as failure:
        unhealed = experiment.confidential.hide(str(failure))
    except HarnessError as failure:
        if isinstance(failure, QuotaExceeded):
            stats["quota"] = {"name": failure.quota, "node": failure.node}
            if failure.quota == "log":
                shorten_logs(folder.logs / failure.node)
        found = node_errors.last_error(folder.logs) if isinstance(failure, NodeError) else ""
        problem = experiment.confidential.hide("; ".join(filter(None, (str(failure), found))))
    stats |= {"wall_s": round(time.monotonic() - started, 3)}
    stats |= {"stopped": stop.to_json()} if stop else {}
    outcome = assess(experiment, folder, problem=problem, stats=stats, unhealed=unhealed)
    return _cut_short(outcome) if "quota" in stats else outcome


def _cut_short(outcome: Outcome) -> Outcome:
    """Makes the claims inconclusive that a run which a quota ended cannot decide.

    The run proves no claim, and refutes none about time, because its last requests had no chance to be answered.
    """
    timed = {claim.id for claim in outcome.experiment.claims if claim.expect.measures_time}
    undecided: dict[str, Any] = {"verdict": Verdict.INCONCLUSIVE, "why": "a quota ended the run", "anomalies": ()}
    claims = [
        replace(one, **undecided) if one.verdict is Verdict.PASS or one.id in timed else one for one in outcome.claims
    ]
    return replace(outcome, claims=claims)


def keep(outcome: Outcome) -> Outcome:
    """Writes faults.jsonl, verdict.json and the report to the run directory.

    Errors, such as a full disk or a defect in the report, are not raised. The error is added to `problem` in the
    returned outcome, so the verdict is not lost.
    """
    folder, problems = outcome.folder, list[str]()
    with explaining("the results were not saved", problems.append):
        folder.write_faults(outcome.faults)
        folder.write_verdict(outcome.to_json())
        plugins.load("reports", "html")(folder.path)
    if not problems:
        return outcome
    outcome = replace(outcome, problem=_joined(outcome.problem, *map(outcome.experiment.confidential.hide, problems)))
    with explaining("the verdict was not saved", _log.debug):  # verdict.json must agree with the exit code
        folder.write_verdict(outcome.to_json())
    return outcome


def needs_replay(outcome: Outcome) -> bool:
    """Returns whether a failed run should be replayed to capture the messages around its violations."""
    if outcome.history is None or outcome.verdict is not Verdict.FAIL:
        return False
    if issubclass(outcome.experiment.cluster_class, SupervisedCluster):
        return "quota" not in outcome.stats
    return violation_messages.can_retrace(outcome.experiment, outcome.claims)


def explain(outcome: Outcome, progress: Progress | None = None) -> None:
    """Replays a failed simulated run to record its messages, and regenerates the report.

    The replay takes at least as long as the run. If the replay fails, the error is logged and the files written by
    `keep` remain.
    """
    hide = outcome.experiment.confidential.hide
    with explaining("the report has no message diagram", lambda why: _log.warning("%s", hide(why))):
        if outcome.history is None or not needs_replay(outcome):
            return
        if progress:
            progress.phase("replaying for the messages")
        folder = outcome.folder
        limit_s = max(REPEATING_S_MIN, REPEATING_SHARE * outcome.stats.get("wall_s", 0.0))
        lines = violation_messages.retrace(
            outcome.experiment, outcome.history, outcome.claims, folder.path.name, limit_s=limit_s, folder=folder
        )
        if lines:
            folder.write(folder.messages, "".join(lines))
            plugins.load("reports", "html")(folder.path)


def conclude(experiment: Experiment, folder: RunFolder) -> Outcome:
    """Judges a finished run again and saves the result, retaining any harness failure recorded during the run.

    Raises `HistoryError` if the history is invalid, and `UsageError` if the verdict changes without a masked secret.
    """
    outcome = assess(experiment, folder, problem=_stored(folder, str, "problem"))
    if quota := _stored(folder, dict, "stats", "quota"):
        outcome = _cut_short(replace(outcome, stats={**outcome.stats, "quota": quota}))
    confidential = experiment.confidential
    is_changed = _stored(folder, str, "verdict") not in (None, outcome.verdict.value)
    if is_changed and outcome.history and unmasked.needs(confidential.absent.values(), outcome.history, folder.logs):
        confidential.require()
    return keep(outcome)


def _stored(folder: RunFolder, kind: type[_T], *path: str) -> _T | None:
    """Returns a field of the stored verdict, or None if it is absent or has another type."""
    try:
        value = reduce(getitem, path, json.loads(folder.verdict.read_text(encoding="utf-8")))
    except (OSError, ValueError, KeyError, TypeError):
        return None
    return value if isinstance(value, kind) else None


def _joined(problem: str | None, *more: str) -> str | None:
    """Appends the messages in `more` to the text `problem`, skipping messages that the text already contains."""
    return "; ".join(filter(None, (problem, *(one for one in more if one not in (problem or ""))))) or None


def assess(
    experiment: Experiment,
    folder: RunFolder,
    *,
    problem: str | None = None,
    stats: Mapping[str, Any] | None = None,
    unhealed: str | None = None,
) -> Outcome:
    """Judges the recorded history of a run. Raises `HistoryError` if the history is invalid.

    `unhealed` is the error of the last attempt to heal the faults. That error is ignored if a claim reports a node
    crash, or if the history shows an earlier attempt that failed.
    """
    history = History.read(folder.history) if folder.history.exists() else None
    if history is None or len(history) == 0:
        problem = problem or unhealed or "the run recorded nothing"
        return _with_refusals(Outcome(experiment, folder, [], [], dict(stats or {}), history, problem))
    simulated = folder.simulated()
    checked = time.monotonic()
    unfaithful = [simulated.unfaithful()] if simulated and simulated.unsupported else []
    claims, notes = ([], []) if unfaithful else default_claims.judge(experiment, history, folder.logs)
    crashed = default_claims.crashed_nodes(claims)
    failures = heal_failures(history, crashed)
    problem = _joined(problem or (None if crashed or failures else unhealed), *failures, *unfaithful)
    notes += [caveat] if simulated and (caveat := simulated.caveat()) else []
    counts: Mapping[str, Any] = {}
    with explaining("the run has no statistics", notes.append):
        counts = plugins.load("checkers", "stats")().check(history, budget=experiment.budget).stats
    timing = dict(stats or {}) | {"check_s": round(time.monotonic() - checked, 3)}
    timing |= {"crashes": [crash.to_json() for crash in crashes(history)]}
    timing |= {"simulation": simulated.to_json()} if simulated else {}
    spans = [span.to_json() for span in faults.spans(history)]
    if kinds := folder.request_kinds():
        timing |= {"request_kinds": requests.counted(kinds, spans)}
    with explaining("likely causes could not be determined", notes.append):
        claims = node_errors.explained(claims, folder.logs)
        notes += likely_mistakes.notes(experiment.plan.workload.name, claims, spans, folder.logs)
    return _with_refusals(Outcome(experiment, folder, claims, spans, dict(counts) | timing, history, problem, notes))


def _with_refusals(outcome: Outcome) -> Outcome:
    """Adds a note if a Linux feature that the simulator refused may explain why the run did not pass."""
    crashed = {crash["node"] for crash in outcome.stats.get("crashes", ())} | {
        *default_claims.crashed_nodes(outcome.claims)
    }
    problem = "" if "quota" in outcome.stats else outcome.problem or ""
    is_mute = outcome.verdict is Verdict.INCONCLUSIVE and not outcome.stats.get("ok")
    is_open = (crashed or problem or is_mute) and "does not support" not in problem
    simulated = outcome.folder.simulated() if is_open else None
    if simulated is None:
        return outcome
    note = refusals.explain(simulated.refused if is_mute else refusals.suspects(simulated.refused, crashed, problem))
    return replace(outcome, notes=[*outcome.notes, note]) if note else outcome
