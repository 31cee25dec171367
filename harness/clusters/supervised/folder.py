"""The directory of a simulation, which holds the nodes' disks and logs.

Programs can see the directory's path, and the path can affect the iteration order of their hash tables. Consecutive
runs should therefore get the same path. The directories are numbered, and each run takes the lowest number that is not
in use.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from splitbrain.harness.clusters.linux import ledger
from splitbrain.harness.clusters.linux.identity import Identity
from splitbrain.harness.contracts.errors import ClusterError

KIND = "sim"
FOLDERS_MAX = 10_000


@contextmanager
def taken() -> Iterator[Path]:
    """Yields an empty simulation directory, and removes the directory afterwards. Raises `ClusterError` if no directory
    is available."""
    with ledger.locked("simulations"):
        _remove_dead()
        used = {record.run for record in ledger.records()}.union(ledger.scratch_names(f"{KIND}-*"))
        name = next((name for name in map(_name, range(FOLDERS_MAX)) if name not in used), None)
        if name is None:
            raise ClusterError(f"this machine has reached the limit of {FOLDERS_MAX:,} concurrent simulations")
        record = ledger.Record(name, KIND, str(Identity.own()))
        ledger.write(record)
    try:
        home = ledger.make_scratch(record).resolve()
        with _locked(home, fcntl.LOCK_SH):
            yield home
    finally:
        ledger.remove_scratch(record)  # slow, so done outside the lock
        with ledger.locked("simulations"):  # otherwise this could delete the record of a new run with this name
            ledger.strike(record)


def sweep() -> list[str]:
    """Removes the directories of runs whose process has exited. Returns a description of each removed directory."""
    ledger.drop_unused()
    if not _dead():
        return []
    with ledger.locked("simulations"):  # otherwise this could delete the directory of a new run with a reused name
        return _remove_dead()


def _dead() -> list[ledger.Record]:
    """Returns a ledger record for each dead run.

    A reboot can erase the ledger and leave directories without a record. If no run is using such a directory, this
    function generates a record for it.
    """
    known = {record.run: record for record in ledger.records()}
    unknown = [ledger.Record(name, KIND, "") for name in ledger.scratch_names(f"{KIND}-*") if name not in known]
    dead = [record for record in known.values() if record.cluster == KIND and not record.identity.alive()]
    return dead + [record for record in unknown if _is_unused(record.scratch)]


def _is_unused(home: Path) -> bool:
    """Returns whether the directory is unused, which means that no run holds a lock on it.

    A directory without a ledger record may still be in use, because a run in another login session may store its record
    elsewhere.
    """
    try:
        with _locked(home, fcntl.LOCK_EX | fcntl.LOCK_NB):
            return True
    except OSError:
        return False


@contextmanager
def _locked(home: Path, how: int) -> Iterator[None]:
    descriptor = os.open(home, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, how)
        yield
    finally:
        os.close(descriptor)


def _remove_dead() -> list[str]:
    dead = _dead()
    for record in dead:
        ledger.strike(record)
    return [f"files {record.scratch}" for record in dead]


def _name(number: int) -> str:
    return f"{KIND}-{number:04}"
