"""Replays the runs that a campaign presents, so that their reports show the messages.

A replay takes as long as the run. It therefore comes after the search, and only for one run of each failure.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from splitbrain.harness.batch._workers.cpu_time import process_cpu_s
from splitbrain.harness.batch._workers.parallel import Task, perform
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._results.findings import findings
from splitbrain.harness.running._launch.assessment import assess
from splitbrain.harness.running._launch.run import explain
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.run_directory import RunFolder


def replay_smallest(record: Record, new: Collection[str], runs_root: Path, workers: int) -> float:
    """Replays the best run of each failure, if its folder is among `new`.

    If a replay fails, the report still says how to get the messages. Returns the CPU time of the replays.
    """
    runs = {run.folder: run for run in (finding.best for finding in findings(record.runs)) if run.folder in new}
    tasks = [Task(name, _replay, (runs_root / name, run.wall_s)) for name, run in runs.items()]
    began_cpu_s = process_cpu_s()
    list(perform(tasks, workers))
    return process_cpu_s() - began_cpu_s


def _replay(path: Path, wall_s: float) -> None:
    folder = RunFolder(path)
    explain(assess(resolve(plan_file.to_repeat(folder)), folder, stats={"wall_s": wall_s}))
