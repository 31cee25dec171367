"""Execution of a simulation in a dedicated process.

The supervisor takes over a whole process, so it runs in a child of the user's process. If the user's process dies for
any reason, the kernel kills the supervisor and all supervised programs.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NoReturn

from splitbrain.harness import _core
from splitbrain.harness.clusters.linux.namespaces import die_with_parent
from splitbrain.harness.clusters.supervised._layers import storage
from splitbrain.harness.contracts.errors import ClusterError

LOG_LINES_SHOWN = 10

POLL_S = 0.05
"""The interval at which a waiting caller checks the supervisor. `Popen.wait` would start each wait with 0.5 ms."""

_CONFIGURATION = "simulation.json"
_REPORT = "report.json"
_LOG = "supervisor.log"


class Supervisor:
    """A running simulation in the directory `home`. Leaving the context ends the simulation."""

    def __init__(self, home: Path, configuration: Mapping[str, Any]) -> None:
        self._home = home
        (home / _CONFIGURATION).write_text(json.dumps(configuration), encoding="utf-8")
        path = [entry or os.curdir for entry in sys.path]
        with (home / _LOG).open("wb") as log:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-c", f"from {__name__} import serve; serve{os.getpid(), str(home)}"],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                env={**os.environ, "PYTHONPATH": os.pathsep.join(path)},
            )

    def __enter__(self) -> Supervisor:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()

    def wait(self, timeout_s: float) -> bool:
        """Waits up to `timeout_s`, and returns whether the simulation has ended."""
        deadline = time.monotonic() + timeout_s
        while self._process.poll() is None:
            if (left_s := deadline - time.monotonic()) <= 0:
                return False
            time.sleep(min(left_s, POLL_S))
        return True

    def report(self) -> dict[str, Any]:
        """Returns the supervisor's report on a finished simulation. Raises `ClusterError` if the simulation failed."""
        try:
            report: dict[str, Any] = json.loads((self._home / _REPORT).read_text(encoding="utf-8"))
        except (OSError, ValueError):
            raise ClusterError(f"the simulator failed: {self._log_tail()}") from None
        return report

    def _log_tail(self) -> str:
        lines = (self._home / _LOG).read_text(encoding="utf-8", errors="replace").splitlines()[-LOG_LINES_SHOWN:]
        return "\n".join(lines) or f"its process ended with status {self._process.returncode}"


def serve(parent: int, home: str) -> NoReturn:
    """Runs the simulation configured in the directory `home`, in the current process."""
    folder = Path(home)
    try:
        storage.join(folder)
    except OSError as problem:
        sys.exit(f"cannot reach the services' files in memory: {problem.strerror}; {storage.REMEDY}")
    die_with_parent()
    if os.getppid() != parent:  # the parent has already died
        sys.exit(1)
    try:
        report = _core.supervise((folder / _CONFIGURATION).read_text(encoding="utf-8"))
    except (RuntimeError, ValueError) as problem:
        sys.exit(str(problem))
    draft = folder / f"{_REPORT}.part"
    draft.write_text(report, encoding="utf-8")
    draft.replace(folder / _REPORT)
    sys.exit(0)
