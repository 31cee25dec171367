"""The files of runs on a remote machine, and their removal.

All files of a run are under /var/lib/splitbrain/<run>: the upload, the nodes' data and logs, the undo log, and a file
named `agent`. The `agent` file identifies the agent process that uses the directory. A run is dead if its agent has
exited, or if the `agent` file is still missing after `YOUNG_S` seconds. No other directories are examined.
"""

from __future__ import annotations

import re
import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.clusters.linux import cgroups, processes, undo
from splitbrain.harness.clusters.linux.disks import volume
from splitbrain.harness.clusters.linux.identity import Identity
from splitbrain.harness.contracts.errors import ClusterError

TOP = Path("/var/lib/splitbrain")
PROGRAM = "program"

LEAVE_TIMEOUT_S = 30.0
"""The time that an agent may take to undo its changes."""

YOUNG_S = 60.0
"""The grace period for a run directory that has no `agent` file. Cleanup does not remove such a directory until it has
reached this age, because the bootstrap script may still be unpacking the upload."""

_RUN = re.compile(r"[0-9a-f]{10}")


def directory(run: str) -> Path:
    """Returns the directory that holds a run's files. Raises `ClusterError` for an invalid run name."""
    if not _RUN.fullmatch(run):
        raise ClusterError(f"{run!r} is not the name of a run")
    return TOP / run


def undo_log(run: str) -> Path:
    """Returns the path of a run's undo log (see `harness.clusters.linux.undo`)."""
    return directory(run) / "undo.jsonl"


def claim(run: str) -> list[str]:
    """Makes this process the agent of a run. If the run had an earlier agent, stops that agent and undoes its changes.
    The nodes' data is preserved. Returns descriptions of the undone changes."""
    place = directory(run)
    earlier, lifted = _agent(place), []
    if earlier is not None:
        _terminate(earlier)
        lifted = lift(run)
    draft = place / "agent.new"
    draft.write_text(str(Identity.own()), encoding="ascii")
    draft.replace(place / "agent")
    return lifted


def lift(run: str) -> list[str]:
    """Undoes the changes of a run whose agent has exited, and returns what was undone. The run's files remain. Raises
    `ClusterError`."""
    thawed = volume.thaw_below(directory(run))
    lifted = undo.replay(undo_log(run))
    return thawed + lifted + cgroups.remove(run)


def forget(run: str) -> None:
    """Removes a run's files. Raises `ClusterError`."""
    place = directory(run)
    volume.wait_released(place)
    shutil.rmtree(place, ignore_errors=True)
    if place.exists():
        time.sleep(0.1)  # a dying process may have created a file in the meantime
        shutil.rmtree(place, ignore_errors=True)
    if place.exists():
        raise ClusterError(f"cannot remove {place}")
    with suppress(OSError):
        TOP.rmdir()  # succeeds only after the last run


def sweep() -> list[str]:
    """Undoes the changes of dead runs, removes their files, and returns what was removed."""
    removed = []
    for run in list(_dead()):
        removed += [*lift(run), f"files {directory(run)}"]
        forget(run)
    return removed


def _dead() -> Iterator[str]:
    for place in sorted(TOP.glob("*/")):
        if not _RUN.fullmatch(place.name) or place.is_symlink() or not (place / PROGRAM).is_dir():
            continue
        agent = _agent(place)
        if agent is None:
            if time.time() - place.stat().st_mtime > YOUNG_S:
                yield place.name
        elif not agent.alive():
            yield place.name


def _agent(place: Path) -> Identity | None:
    try:
        return Identity.parse((place / "agent").read_text(encoding="ascii"))
    except (OSError, ValueError):
        return None


def _terminate(agent: Identity) -> None:
    for number in (signal.SIGTERM, signal.SIGKILL):
        if not agent.alive():
            return
        processes.send([agent.pid], number)
        processes.send([agent.pid], signal.SIGCONT)
        processes.wait_gone([agent.pid], LEAVE_TIMEOUT_S)
    if agent.alive():
        raise ClusterError(f"the agent of an earlier connection (process {agent.pid}) did not exit")
