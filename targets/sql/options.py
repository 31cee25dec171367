"""The options that all SQL targets share, and the guarantees of each isolation level."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts.errors import UsageError

READ_UNCOMMITTED, READ_COMMITTED = "read-uncommitted", "read-committed"
REPEATABLE_READ, SERIALIZABLE = "repeatable-read", "serializable"

_ACKNOWLEDGED: Mapping[str, Any] = {
    "append": READ_UNCOMMITTED,
    "txn": READ_UNCOMMITTED,
    "register": {"lost_writes": 0},
    "set": "set-final",
}
"""The properties to check for each workload if the isolation level allows dirty reads."""


def level(system: str, value: Any, allowed: Sequence[str]) -> str:
    """Validates an isolation level and returns it. Raises `UsageError`."""
    if value not in allowed:
        raise UsageError(f"{system}: isolation must be one of {', '.join(allowed)}, not {value!r}")
    return str(value)


def settings(system: str, value: Any) -> dict[str, str]:
    """Validates server settings and converts their values to strings. Raises `UsageError`."""
    if not isinstance(value or {}, Mapping):
        raise UsageError(f"{system}: settings must be a mapping, such as {{fsync: false}}, not {value!r}")
    return {_name(system, name): _text(system, name, one) for name, one in (value or {}).items()}


def enabled(given: Mapping[str, str], name: str, *, default: bool) -> bool:
    return given[name].lower() not in ("off", "false", "no", "0") if name in given else default


def promises(isolation: str, *, money: bool, snapshots: bool = False) -> dict[str, Any]:
    """Returns the properties to check for each workload at an isolation level.

    Set `money` if the database prevents lost updates in bank transfers, which read balances before writing them. Set
    `snapshots` if a read-only transaction sees a single snapshot even though the isolation level does not require one.
    """
    snapshots = snapshots or isolation not in (READ_UNCOMMITTED, READ_COMMITTED)
    dirty = isolation == READ_UNCOMMITTED  # reads may return writes that are then rolled back
    return {
        "append": isolation,
        "txn": isolation,
        "register": _ACKNOWLEDGED["register"] if dirty else "linearizable",
        "set": _ACKNOWLEDGED["set"] if dirty else "set-full",
        **({"bank": "bank"} if money else {}),
        **({"long-fork": "long-fork"} if snapshots else {}),
        **({"exclusive-inserts": "adya-g2"} if isolation == SERIALIZABLE else {}),
    }


def despite_lost_commits(expected: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the weaker properties that hold if a crash can undo a commit.

    `expected` holds the properties of each workload without crashes. A client may have read a commit before the crash
    undid it, which is in effect a dirty read. Each snapshot is still internally consistent.
    """
    remaining = {**expected, **_ACKNOWLEDGED}
    return {workload: remaining[workload] for workload in expected if workload != "long-fork"}


def _name(system: str, name: Any) -> str:
    if not isinstance(name, str) or not re.fullmatch(r"[a-z][a-z0-9_.]*", name):
        raise UsageError(f"{system}: {name!r} is not the name of a setting")
    return name


def _text(system: str, name: str, value: Any) -> str:
    if isinstance(value, bool):
        return "on" if value else "off"
    if not isinstance(value, int | float | str) or not str(value).isprintable():
        raise UsageError(f"{system}: the setting {name} must be a string, a number, true or false, not {value!r}")
    return str(value)
