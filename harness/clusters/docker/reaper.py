"""The reaper: a process that removes a run's resources if the run's controller is killed. Without the reaper,
containers and faults would stay active until the next `splitbrain clean`.

Usage: `python3 -m splitbrain.harness.clusters.docker.reaper RUN LEASE_S`, with a pipe from the controller as standard
input. When the pipe closes, the reaper waits for `LEASE_S` seconds and then removes the resources listed in the run's
ledger record. The reaper exits early if another process deletes the record.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import splitbrain
from splitbrain.harness.clusters.docker import remove
from splitbrain.harness.clusters.linux import ledger
from splitbrain.harness.clusters.linux.agent.server import LEASE_S
from splitbrain.harness.clusters.linux.identity import Identity
from splitbrain.harness.contracts.errors import ClusterError

MODULE = "splitbrain.harness.clusters.docker.reaper"

POLL_S = 0.2
ATTEMPTS = 10
PATIENCE_S = 6.0
"""The interval between attempts to remove a run. If all `ATTEMPTS` attempts fail, the next run cleans up."""

END_TIMEOUT_S = 5.0


class Warden:
    """The controller's handle to the reaper process."""

    def __init__(self, *, lease_s: float = LEASE_S) -> None:
        self._lease_s = lease_s
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, record: ledger.Record) -> Identity:
        """Starts the reaper and returns the reaper's identity. Raises `ClusterError`."""
        paths = [*(os.path.abspath(entry) for entry in sys.path), str(Path(splitbrain.__file__).parent.parent)]  # noqa: PTH100
        try:
            self._process = subprocess.Popen(
                [sys.executable, "-m", MODULE, record.run, str(self._lease_s)],
                env={**os.environ, "PYTHONPATH": os.pathsep.join(paths)},
                cwd="/",
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )
            return Identity.of(self._process.pid)
        except OSError as problem:
            raise ClusterError(f"cannot start the process that cleans up after a killed run: {problem}") from problem

    def dismiss(self) -> None:
        """Stops the reaper after the run has been removed. Idempotent."""
        process, self._process = self._process, None
        if process is None:
            return
        assert process.stdin is not None, "the reaper was started with a pipe"
        process.stdin.close()
        # The reaper would exit by itself, but it is safe to kill at any point.
        process.kill()
        process.wait(END_TIMEOUT_S)


def watch(run: str, lease_s: float) -> None:
    """Removes a run's resources after the run's controller has died.

    The removal begins no sooner than `lease_s` seconds after this call. If another process removes the run's record
    first, this function returns early.
    """
    deadline = time.monotonic() + lease_s
    while (record := _record(run)) is not None and (time.monotonic() < deadline or record.identity.alive()):
        time.sleep(POLL_S)
    for _ in range(ATTEMPTS):
        if (record := _record(run)) is None:
            ledger.drop_unused()  # the controller may have died while it wrote its first record
            return
        with suppress(ClusterError):
            remove.dead_run(record)
            return
        time.sleep(PATIENCE_S)


def _record(run: str) -> ledger.Record | None:
    return next((record for record in ledger.records() if record.run == run), None)


def main(arguments: Sequence[str]) -> None:
    """Runs the reaper. `arguments` excludes the program name."""
    run, lease_s = arguments
    while os.read(0, 4096):
        pass
    watch(run, float(lease_s))


if __name__ == "__main__":
    main(sys.argv[1:])
