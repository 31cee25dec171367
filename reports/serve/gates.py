"""The saved results of `splitbrain gate`, read from `gates/<claims file>.json`.

A file that is not a gate result is listed with an error.
"""

import os
import stat
from contextlib import suppress
from dataclasses import dataclass

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.gate import GateDocument
from splitbrain.reports.serve.store import Missing, Store, entries, named, whole

FOLDER = "gates"
BYTES_MAX = 8 << 20
GATES_MAX = 200


@dataclass(frozen=True, slots=True)
class GateFacts:
    """The result of a gate. If the result file is invalid, `problem` gives the reason and there is no document."""

    name: str
    written_s: float
    problem: str = ""
    document: GateDocument | None = None

    @property
    def verdict(self) -> str:
        return self.document["verdict"] if self.document else "unreadable"


def every(store: Store) -> list[GateFacts]:
    """Returns all saved gate results, newest first."""
    with suppress(Missing), store.folder(FOLDER) as folder:
        names = [name for name in entries(folder) if name.endswith(".json")]
        found = []
        for name in names[:GATES_MAX]:
            with suppress(Missing, OSError):
                if stat.S_ISREG(os.stat(name, dir_fd=folder, follow_symlinks=False).st_mode):
                    found.append(one(store, name.removesuffix(".json")))
        return sorted(found, key=lambda gate: gate.written_s, reverse=True)
    return []


def one(store: Store, name: str) -> GateFacts:
    """Returns the named gate result. Raises `Missing` if there is no such result."""
    file = f"{named(name)}.json"
    with store.file(FOLDER, file) as descriptor:
        written_s = os.fstat(descriptor).st_mtime
        try:
            gate = reading.parse(GateDocument, whole(descriptor, f"{FOLDER}/{file}", BYTES_MAX), file)
        except (Missing, UsageError) as problem:
            return GateFacts(name, written_s, problem=str(problem))
    return GateFacts(name, written_s, document=gate)
