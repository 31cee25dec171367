"""The outcomes of a fault at a crash point. The simulator lists those that differ (`engine/disk/outcomes.rs`)."""

from __future__ import annotations

POWER_LOSS, FAILED_CALL = "power-loss", "failed-call"
"""The values of a nemesis's attribute `outcomes`. The second is also its only outcome, and a kind of disk fault."""

_SURVIVORS = {
    "nothing": "no unsynced change",
    "everything": "every change",
    "names": "the names, but no unsynced data",
    "removals": "the removals and replacements, but no unsynced data",
    "data": "the data, but no unsynced name",
    "only FILE": "the unsynced data of `{}` alone",
    "without FILE": "all but the unsynced data of `{}`",
    "latest-file": "the unsynced data of the latest file alone",
    "first-page": "only the first unsynced page",
    "no-first-page": "all but the first unsynced page",
    "no-middle-page": "all but an unsynced page in the middle",
    "no-last-page": "all but the last unsynced page",
    "torn-pages": "a part of each unsynced page",
    "sizes": "the new sizes, but no unsynced data",
}

OF_POWER_LOSS = tuple(_SURVIVORS)

SEPARATING = ("names", "removals", "data")
"""The outcomes in which only the names survive, or only the data."""


def survivors(outcome: str) -> str:
    """Returns what the disk keeps in an outcome of a power loss, or "" if there is no such outcome."""
    word, space, file = outcome.partition(" ")
    return _SURVIVORS.get(f"{word} FILE" if file else word + space, "").format(file)
