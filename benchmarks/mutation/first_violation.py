"""Runs the default campaign until it finds a violation, and measures the CPU time that this takes."""

from __future__ import annotations

import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from benchmarks.common import SPLITBRAIN
from benchmarks.mutation.cpu_meter import CpuMeter
from splitbrain.harness.batch.campaign import record
from splitbrain.harness.contracts.verdict import Verdict

SAMPLE_S = 0.25


@dataclass(frozen=True, slots=True)
class Search:
    """The result of a campaign that searched for one violation: its runs and the CPU time that it used."""

    runs: tuple[record.Run, ...]
    cpu_s: float
    found: bool

    def __str__(self) -> str:
        verdicts = [run.verdict for run in self.runs]
        wasted = f"{verdicts.count(Verdict.INCONCLUSIVE)} inconclusive, {verdicts.count(Verdict.ERROR)} errors"
        text = f"{'found' if self.found else 'missed':6} {len(self.runs):3} runs {self.cpu_s:4.0f} s  {wasted}"
        if not self.found:
            return text
        last = self.runs[-1]
        return f"{text}; {last.failures[0].anomaly} in {last.workload} under {'+'.join(last.nemeses) or 'no fault'}"


def search(
    target: str,
    runs: Path,
    first: int,
    budget_s: float,
    runs_max: int,
    env: Mapping[str, str] | None = None,
    is_sought: Callable[[record.Run], bool] = lambda run: bool(run.failures),
    splitbrain: Sequence[str] = SPLITBRAIN,
) -> Search:
    """Runs a campaign from the seed `first` until `is_sought` accepts a run. Overwrites the directory `runs`.

    `is_sought` may take long, and the campaign continues meanwhile. The result has the CPU time at the end of the run.
    """
    shutil.rmtree(runs, ignore_errors=True)
    runs.mkdir(parents=True)
    options = ["--name", "search", "--runs", str(runs), "--jobs", "1", "--from-seed", str(first)]
    words = [*splitbrain, "campaign", target, *options, "--seeds", str(runs_max)]
    output = runs / "output.txt"
    with output.open("w") as log, subprocess.Popen(words, cwd=runs, env=env, stdout=log, stderr=log) as process:
        meter, examiner = CpuMeter(process.pid), ThreadPoolExecutor(1)
        answers: list[tuple[Future[bool], float]] = []
        try:
            while True:
                time.sleep(SAMPLE_S)
                is_over = process.poll() is not None
                done, cpu_s = _recorded(runs / record.FOLDER / "search" / record.FILE), meter.seconds()
                answers += [(examiner.submit(is_sought, run), cpu_s) for run in done[len(answers) :]]
                if is_over or cpu_s >= budget_s or any(one.done() and one.result() for one, _ in answers):
                    break
        finally:
            process.send_signal(signal.SIGTERM)
    try:
        if is_over and not done:
            raise SystemExit(f"the campaign ended without a run:\n{output.read_text()}")
        found = (Search(done[:place], at_s, True) for place, (one, at_s) in enumerate(answers, 1) if one.result())
        return next(found, Search(done, cpu_s, False))
    finally:
        examiner.shutdown(cancel_futures=True)


def is_logged(pattern: str, runs: Path, run: record.Run) -> bool:
    """Returns whether a regular expression is empty, or matches a log of the run."""
    logs = (runs / run.folder).glob("logs/*/*")
    return not pattern or any(re.search(pattern, log.read_text(errors="replace")) for log in logs)


def _recorded(file: Path) -> tuple[record.Run, ...]:
    lines = file.read_bytes().split(b"\n")[:-1] if file.exists() else []
    return record.Record.read(lines, str(file)).runs if lines else ()
