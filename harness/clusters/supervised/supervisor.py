"""Execution of a simulation in a dedicated process.

The supervisor takes over a whole process, so it runs in a child of the user's process. If the user's process dies for
any reason, the kernel kills the supervisor and all supervised programs.
"""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters.supervised._layers import storage
from splitbrain.harness.clusters.supervised._supervising import command, program
from splitbrain.harness.contracts.errors import ClusterError

LOG_LINES_SHOWN = 10

POLL_S = 0.05
"""The interval at which a waiting caller checks the supervisor. `Popen.wait` would start each wait with 0.5 ms."""

_ENDING_S, _INTERRUPTED_ENDING_S = 5.0, 1.0
"""How long the supervisor may take to end a simulation early. It needs milliseconds on an idle machine. The second
limit leaves an interrupted worker time for the rest of its cleanup."""

_LOG = "supervisor.log"


class Supervisor:
    """A running simulation in the directory `home`. Leaving the context ends the simulation."""

    def __init__(self, home: Path, configuration: Mapping[str, Any]) -> None:
        self._home = home
        (home / program.CONFIGURATION).write_text(json.dumps(configuration), encoding="utf-8")
        with (home / _LOG).open("wb") as log:
            self._process = subprocess.Popen(
                command(os.getpid(), home),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def __enter__(self) -> Supervisor:
        return self

    def __exit__(self, raised: object = None, *_: object) -> None:
        # A killed supervisor cannot wait for its programs, so their CPU time would count for no process.
        try:
            self._process.terminate()
            self.wait(_INTERRUPTED_ENDING_S if raised is KeyboardInterrupt else _ENDING_S)
        finally:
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
            report: dict[str, Any] = json.loads((self._home / program.REPORT).read_text(encoding="utf-8"))
        except OSError, ValueError:
            remedy = f"; {storage.REMEDY}" if self._process.returncode == program.CANNOT_JOIN else ""
            raise ClusterError(f"the simulator failed: {self._log_tail()}{remedy}") from None
        return report

    def _log_tail(self) -> str:
        lines = (self._home / _LOG).read_text(encoding="utf-8", errors="replace").splitlines()[-LOG_LINES_SHOWN:]
        return "\n".join(lines) or f"its process ended with status {self._process.returncode}"
