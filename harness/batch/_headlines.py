"""Phrases that keep the headline of a comparison, a campaign or a gate short."""

from __future__ import annotations

from collections.abc import Iterable, Set

from splitbrain.harness.batch._comparing.wording import listed
from splitbrain.harness.contracts.foreign_text import printable

_NAMES_MAX = 4
"""With more names in one list, a headline takes over two lines."""


def few(names: Iterable[str], noun: str) -> str:
    """Lists the distinct names, or counts them if they are many."""
    distinct = [shortened(name, 40) for name in dict.fromkeys(names)]
    if len(distinct) > _NAMES_MAX:
        return f"{len(distinct):,} {noun}s"
    return listed(distinct, "and") if distinct else ""


def shortened(text: str, chars_max: int) -> str:
    """Puts untrusted text on one line, and marks a cut with an ellipsis."""
    return printable(text[:chars_max]) + "…" * (len(text) > chars_max)


def under_faults(families: Set[str]) -> str:
    if len(families) > _NAMES_MAX:
        return f"under {len(families)} kinds of fault"
    return f"under {few(sorted(families), 'kind')} faults" if families else "without faults"
