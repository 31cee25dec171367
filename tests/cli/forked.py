"""Runs the command line in a process forked from a server that has already imported it.

Starting Python and importing splitbrain take longer than most commands. A forked process skips both, but still has
its own working directory, environment, standard streams, signal handlers and exit code. Forking the test process
instead would be unsafe, because it has threads.
"""

from __future__ import annotations

import multiprocessing
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from functools import cache
from multiprocessing import forkserver
from multiprocessing.context import ForkServerContext
from pathlib import Path
from unittest import mock

_COMMANDS = ("run", "check", "compare", "gate", "campaign", "replay", "maelstrom")
_IMPORTED_LATE = ("check", "history_files", "live", "plan_from_options", "compare", "gate", "campaign")
_PRELOADED = [
    __name__,
    "splitbrain.__main__",
    *(f"splitbrain.harness.cli.{name}_command" for name in _COMMANDS),
    *(f"splitbrain.harness.cli.{name}" for name in _IMPORTED_LATE),
    "splitbrain.checkers.linearizable",
    "splitbrain.checkers.online",
    "splitbrain.checkers.stats",
    "splitbrain.nemeses.partition",
    "splitbrain.targets.bundled.servers.raft",
    "splitbrain.harness.clusters.sim",
    "splitbrain.reports.check",
    "splitbrain.reports.html",
    "splitbrain.targets.bundled.multi_leader",
    "splitbrain.targets.bundled.raft",
    "splitbrain.workloads.register",
]


def run(
    words: Sequence[str], *, cwd: Path, env: Mapping[str, str], timeout_s: float
) -> subprocess.CompletedProcess[str]:
    """Runs `splitbrain` with these arguments, as `subprocess.run` does with `capture_output` and `text`."""
    command = ["splitbrain", *words]
    with tempfile.TemporaryDirectory() as scratch:
        outputs = [Path(scratch, name) for name in ("stdout", "stderr")]
        process = _context().Process(target=_main, args=(command, cwd, dict(env), outputs))
        process.start()
        try:
            process.join(timeout_s)
            code = process.exitcode
        finally:
            process.kill()
            process.join()
            process.close()
        if code is None:
            raise subprocess.TimeoutExpired(command, timeout_s)
        return subprocess.CompletedProcess(command, code, *(output.read_text() for output in outputs))


@cache
def _context() -> ForkServerContext:
    """Starts the server with the hash seed that splitbrain would otherwise restart itself to set."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(_PRELOADED)
    with mock.patch.dict(os.environ, PYTHONHASHSEED="0", PYTHONPATH=str(Path(__file__).parents[2])):
        forkserver.ensure_running()
    return context


def _main(command: list[str], cwd: Path, env: dict[str, str], outputs: list[Path]) -> None:
    from splitbrain.__main__ import main
    from splitbrain.harness.cli import ticker
    from splitbrain.harness.contracts import plugins
    from splitbrain.harness.running._launch import run as running

    # What a command prints must not depend on how busy the machine is.
    ticker.PLAIN_EVERY_S = running.REPEATING_S_MIN = 3600.0
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(env, PYTHONHASHSEED="0")
    for number, output in enumerate(outputs, 1):
        with output.open("wb") as file:
            os.dup2(file.fileno(), number)
    sys.argv = command
    sys.path[:0] = [str(cwd), *env["PYTHONPATH"].split(os.pathsep)]  # as `python -m` does
    plugins._installed.cache_clear()
    tempfile.tempdir = None
    main()
