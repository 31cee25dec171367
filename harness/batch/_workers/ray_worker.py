"""The worker side of `harness.batch._workers.ray_pool`.

Each run executes in a child process that is started like a local worker. Ray's own processes have different environment
variables, threads and signal handlers. Those differences could change the result of a run. The child process is reused
across runs, and exits with the Ray worker.
"""

from __future__ import annotations

import math
import os
import platform
import shutil
import sys
import tempfile
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any

from splitbrain.harness.batch._judged_runs.judged_run import KeepPolicy, Observe, Study, run_and_judge
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._known_failures.run_results import JudgedRun
from splitbrain.harness.batch._workers import fingerprint, run_archive
from splitbrain.harness.batch._workers.fingerprint import Parts
from splitbrain.harness.batch._workers.worker_processes import Done, WorkerDied, WorkerPool
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning.plan import Plan


class VersionMismatch(UsageError):
    """The error for a Ray machine whose software versions differ from the controller's."""


def difference(theirs: Parts, folder: str) -> str:
    """Compares this machine's software versions with the controller's. Describes the first mismatch, or returns "".

    `folder` is the controller's working directory. If this machine has the same directory, modules are also looked up
    there.
    """
    if folder not in sys.path:
        sys.path.append(folder)
    return fingerprint.difference(theirs, platform.node())


def run(
    theirs: Parts,
    folder: str,
    plan: Plan,
    expects: Sequence[Any],
    keeping: KeepPolicy,
    observe: Observe | None = None,
    study: Study | None = None,
    subjects: Sequence[KnownFailure | str] | None = None,
    cpu_limit_s: float = math.inf,
    overrun_s: float = math.inf,
) -> Done:
    """Executes a run, and returns the run's result and an archive of the run directory.

    Raises `WorkerDied` if the child process exited, so that Ray retries the run.
    """
    if why := difference(theirs, folder):
        return Done(None, failure=VersionMismatch(why))
    workers = _workers()
    # Each run has its own directory. Ray kills idle workers without notice, which would leak a longer-lived one.
    with tempfile.TemporaryDirectory(prefix="splitbrain-ray-", ignore_cleanup_errors=True) as home:
        try:
            limits = cpu_limit_s, overrun_s
            workers.begin(None, _run_in, home, plan, expects, keeping, observe, study, subjects, *limits)
            [done] = workers.done()
        except BaseException:
            workers.__exit__(None, None, None)
            _workers.cache_clear()
            raise
    if isinstance(done.failure, WorkerDied):
        raise done.failure
    return done


@cache
def _workers() -> WorkerPool:
    return WorkerPool(1, temporary_folder=False).__enter__()


def _run_in(home: str, *arguments: Any) -> tuple[JudgedRun, bytes]:
    """Calls `run_and_pack` in the child process, with all temporary files in the directory `home`."""
    os.environ["TMPDIR"] = tempfile.tempdir = home
    try:
        return run_and_pack(*arguments)
    finally:
        shutil.rmtree(home, ignore_errors=True)  # the parent may have been killed


def run_and_pack(
    plan: Plan,
    expects: Sequence[Any],
    keeping: KeepPolicy,
    observe: Observe | None = None,
    study: Study | None = None,
    subjects: Sequence[KnownFailure | str] | None = None,
    cpu_limit_s: float = math.inf,
    overrun_s: float = math.inf,
) -> tuple[JudgedRun, bytes]:
    """Calls `run_and_judge`, and returns its result with an archive of the run directory.

    The archive is empty if the run was not saved.
    """
    with tempfile.TemporaryDirectory(prefix="splitbrain-runs-", ignore_cleanup_errors=True) as runs:
        found = run_and_judge(plan, expects, Path(runs), keeping, observe, study, subjects, cpu_limit_s, overrun_s)
        return found, run_archive.pack(Path(found.folder)) if found.folder else b""
