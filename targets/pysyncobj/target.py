"""The bundled target `pysyncobj`: its options, claims and error codes."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import Database, downloads
from splitbrain.targets.protocols import line_protocol

FAULTS = ("partition", "kill", "pause", "clock", "packet", "membership")
"""Power losses are missing, because PySyncObj does not sync its journal to disk."""

SERVER = Path(__file__).with_name("server.py")

DEFINITE = frozenset(("QUEUE_FULL", "MISSING_LEADER", "NOT_LEADER", "REQUEST_DENIED", "DISCARDED"))
"""The PySyncObj failure reasons that guarantee that a command had no effect.

The command either never entered the log, or was overwritten in the log. UNKNOWN_OUTCOME and LEADER_CHANGED give no such
guarantee. After a leader change, the new leader may still commit the command.
"""


def pysyncobj(
    *, python: str = "python3", snapshot_count: int = 5000, state_kb: int = 0, version: str | None = None
) -> Database:
    """PySyncObj: Python objects replicated by Raft, wrapped in a key-value server.

    Args:
        python: the name or absolute path of a Python interpreter that has the `pysyncobj` package.
        snapshot_count: number of log entries between snapshots.
        state_kb: size of the padding in the replicated state, in kilobytes.
        version: a release to download from PyPI; by default the installed one.
    """
    if not isinstance(python, str) or not python:
        raise UsageError(f"pysyncobj: python must be the name or the path of a program, not {python!r}")
    entries = integer("pysyncobj", "snapshot_count", snapshot_count, min=2, max=10_000_000)
    kilobytes = integer("pysyncobj", "state_kb", state_kb, min=0, max=100_000)

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        nodes = ",".join(f"{name}={address}" for name, address in addresses.items())
        argv = (python, str(SERVER), addresses[node], nodes, data, str(entries), str(kilobytes))
        return [Daemon("pysyncobj", argv, line_protocol.PORT)]

    release = downloads("pysyncobj", version)
    service = CommandService(daemons, ("python3-pysyncobj",), (python,), files=(str(SERVER),), downloads=release)
    library = line_protocol.raft_library("pysyncobj", service, faults=FAULTS, definite=DEFINITE)
    return replace(library, variants=({"snapshot_count": 50},))
