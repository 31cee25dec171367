"""Suggestions for error messages about unknown names."""

from __future__ import annotations

from collections.abc import Iterable

_ABBREVIATION_MIN = 3
"""Fewer letters often begin a name by accident."""


def did_you_mean(name: object, known: Iterable[str], *, likeness: float = 0.6) -> str:
    """Returns a hint such as `did you mean raft? ` with a trailing space, or an empty string if no name is similar.

    `likeness` is the minimum similarity, from 0 to 1. Use a higher value for short names, because they often match by
    accident. An abbreviation of exactly one known name matches too, as `env` does for `environment`.
    """
    from difflib import get_close_matches

    given, names = str(name), list(known)
    expansions = [full for full in names if len(given) >= _ABBREVIATION_MIN and full.startswith(given)]
    close = get_close_matches(given, names, n=1, cutoff=likeness) or expansions
    return f"did you mean {close[0]}? " if len(close) == 1 else ""


def no_such(kind: str, name: str, known: Iterable[str]) -> str:
    """Returns the error message for an unknown name. The message suggests a similar known name, or else lists all known
    names."""
    names = sorted(known)
    return f"no {kind} is called {name!r}: {did_you_mean(name, names).strip() or 'available: ' + listed(names)}"


def listed(names: Iterable[str]) -> str:
    """Returns the names separated by commas, or the word `none` if there are no names."""
    return ", ".join(names) or "none"
