"""Reduces the failures that a campaign presents, or only replays their runs so that the reports show the messages.

A replay takes as long as the run. It therefore comes after the search, and only for one run of each failure.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Collection, Sequence
from pathlib import Path

from splitbrain.harness._explaining.finding import Findings
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing import automatic
from splitbrain.harness.batch._reducing.findings import inherit, record_messages
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.batch._workers.parallel import CLEANUP_S
from splitbrain.harness.batch._workers.worker_processes import WorkerPool
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._results.findings import findings
from splitbrain.harness.contracts._cost import Cost, process_cpu_s
from splitbrain.harness.contracts.explaining import explaining
from splitbrain.harness.running.run_directory import RunFolder

_log = logging.getLogger("splitbrain")

_WORKER_START = Cost(wall_s=1.0, cpu_s=1.0)
"""What a new worker needs to import splitbrain."""

_RESERVED_SHARE = 0.25
"""The most that the replays may take from the search. A replay can be made later, and the verdict does not need it."""


def replay_smallest(
    record: Record, new: Collection[str], runs_root: Path, workers: int, budget: Budget | None = None
) -> float:
    """Replays the best run of each failure, if its folder is among `new` and the budget has room for it.

    If a replay fails, the report still says how to get the messages. Returns the CPU time of the replays.
    """
    budget = budget or Budget()
    unreplayed = {run.folder: run for run in _best_runs(record.runs) if run.folder in new}
    waiting = deque(unreplayed.values())
    began_cpu_s = process_cpu_s()
    with WorkerPool(workers, cleanup_s=CLEANUP_S) as pool:

        def begin_next() -> bool:
            while waiting:
                run = waiting.popleft()
                running_cpu_s = sum(unreplayed[folder].cpu_s for folder in pool.tags)
                if budget.affords(_cost([run]) + Cost(cpu_s=running_cpu_s)):
                    pool.begin(run.folder, record_messages, RunFolder(runs_root / run.folder))
                    return True
            return False

        for done in budget.results(pool, begin_next):
            if not done.is_stopped:
                del unreplayed[done.tag]
    for folder in unreplayed:
        _log.warning(
            "note: the budget left no time to record the messages of a failure; to get them, run: splitbrain replay %s",
            runs_root / folder,
        )
    return process_cpu_s() - began_cpu_s


def _reduce_failures(record: Record, runs_root: Path, jobs: int, follow: automatic.Follow | None) -> None:
    """Reduces each failure that has occurred in the latest invocation."""
    call = len(record.calls) - 1
    for distinct in findings(record.runs):
        shown, failure = distinct.shown(record, call), distinct.failure
        if distinct.times(call) and shown.folder:
            folder = RunFolder(runs_root / shown.folder)
            named = KnownFailure.named(failure.claim, failure.anomaly, failure.subject, failure.cause)
            with explaining("the failure was not reduced", _log.debug):
                inherit(folder, [RunFolder(runs_root / run.folder) for run in distinct.runs if run.folder])
                if finding := Findings.read(folder).leading(named.claim, named.matches):
                    automatic.reduce(folder, finding, jobs, follow)


def _reserve(runs: Sequence[Run], budget: Budget) -> None:
    """Holds back what `replay_smallest` will cost for some simulated runs."""
    if budget.is_limited:
        budget.reserved = _cost(_best_runs(runs)).at_most(budget.limit * _RESERVED_SHARE)


def _best_runs(runs: Sequence[Run]) -> list[Run]:
    return list({finding.best.folder: finding.best for finding in findings(runs) if finding.best.folder}.values())


def _cost(runs: Sequence[Run]) -> Cost:
    return sum((Cost(run.wall_s, run.cpu_s) for run in runs), _WORKER_START)
