"""Reuses what a probe or a measuring run has recorded: its history, its logs and the supervisor's report.

The caller reads and judges a cached recording like a new one, so the cache holds no verdict.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts.errors import RecordingError
from splitbrain.harness.running.supervised import inner_harness
from splitbrain.harness.running.supervised._cache.disk_copy import DiskCopy, walk
from splitbrain.harness.running.supervised._cache.entries import Entry, Supervise
from splitbrain.harness.running.supervised._cache.key import Simulation


class Recordings:
    """The runs that were simulated within a block of `reused`."""

    def __init__(self, stack: ExitStack) -> None:
        self._stack = stack
        self._new: list[tuple[Entry, DiskCopy]] = []
        self.has_reused = False

    def keep(self) -> None:
        """Adds the runs to the cache. A failure must not be kept, because a full disk or the like may be its cause."""
        for entry, files in self._new:
            entry.save(files)

    def record(self, simulation: Simulation, supervise: Supervise, outputs: Sequence[Path]) -> dict[str, Any]:
        entry, run = Entry(simulation), simulation.home / inner_harness.RUN
        if result := entry.find(self._stack):
            self.has_reused = True
            _restore(result.files, simulation.home)
            return _without_cpu_time(result.report)
        given = set(run.iterdir())
        report = entry.simulate(supervise)
        with suppress(OSError):  # the run is then not cached
            written = [*filter(Path.exists, outputs), *(set(run.iterdir()) - given)]
            files = self._stack.enter_context(closing(DiskCopy(simulation.home, written, began_ns=0)))
            self._new.append((entry, files))
        return report


_current: ContextVar[Recordings | None] = ContextVar("recordings", default=None)


@contextmanager
def reused() -> Iterator[Recordings]:
    """Within the block, a run of simulated programs comes from the cache if it is there."""
    with ExitStack() as stack:
        recordings = Recordings(stack)
        stack.callback(_current.reset, _current.set(recordings))
        yield recordings


def record(simulation: Simulation, supervise: Supervise, outputs: Sequence[Path]) -> dict[str, Any]:
    """Fills the run's directory and the files `outputs`, and returns the supervisor's report."""
    recordings = _current.get()
    if recordings is None or simulation.configuration.keys() & {"messages", "trace"}:  # the cache omits these files
        return supervise(simulation)
    return recordings.record(simulation, supervise, outputs)


def _restore(files: DiskCopy, home: Path) -> None:
    try:
        with closing(files):
            files.restore(home)
        for path in walk((home / inner_harness.RUN).resolve()):
            os.utime(path, follow_symlinks=False)
    except OSError as problem:
        raise RecordingError(f"cannot write the files of the run: {problem}") from problem


def _without_cpu_time(report: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the report of a cached run, for which no budget may be charged."""
    programs = [{**program, "cpu_s": 0.0} for program in report["programs"]]
    return {**report, "supervisor_s": 0.0, "cpu_s": dict.fromkeys(report["cpu_s"], 0.0), "programs": programs}
