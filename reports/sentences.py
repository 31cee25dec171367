"""One-sentence descriptions of violations, for headings and lists.

Transaction checkers start their messages with the transactions in hard-to-read JSON. If a cycle proves the violation,
the sentence describes the cycle's edges. Otherwise each transaction is named by its process.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING

from splitbrain.harness.contracts._documents.gate import CaseDocument

if TYPE_CHECKING:
    from splitbrain.harness.contracts.checker import Anomaly
    from splitbrain.harness.contracts.history import History
    from splitbrain.reports.cycles import Edge

STEPS_MAX = 3
"""A sentence describes each edge of a cycle only if the cycle has at most this many edges."""

MESSAGE_CHARS_MAX = 4000
"""Maximum length of a message that `plain` rewrites."""

_TRANSACTION = re.compile(r'\[\["[^"]{1,40}",.{1,400}?\] \((process -?\d+)\)', re.DOTALL)

_NAMED = re.compile(r"(T1 = \[\[.{1,4000}?\(process -?\d+\))\. (T\d+ comes before .+)", re.DOTALL)
"""Matches a message that first names its transactions ("T1 = ...") and then explains their order."""

_STEPS = {
    "ww": "{start} wrote{key} before {end}",
    "wr": "{end} read what {start} wrote{key}",
    "rw": "{start} did not see what {end} wrote{key}",
    "process": "{start} came before {end} in the same process",
    "realtime": "{start} ended before {end} began",
}
_OTHER = "{start} comes before {end}"


def sentence(history: History, anomaly: Anomaly) -> str:
    """Describes an anomaly in one sentence. Transactions in a cycle are named T1, T2, as in the diagram."""
    from splitbrain.reports.cycles import steps_of

    _, edges = steps_of(history, anomaly)
    if edges:
        return _cycle(edges)
    return plain(anomaly.message)


def plain(text: str) -> str:
    """Shortens a checker's message. Each transaction is identified by its process instead of its full JSON."""
    if len(text) > MESSAGE_CHARS_MAX:
        return text
    found = _TRANSACTION.sub(r"\1", _NAMED.sub(r"\2 \1.", text))
    return found[:1].upper() + found[1:] if text.startswith("[[") else found


def worded(case: CaseDocument) -> CaseDocument:
    """Returns a copy of one case from a gate's results, with the case's messages rewritten by `plain`."""
    shown = case["shown"]
    return {
        **case,
        "why": plain(case["why"]),
        "shown": shown | {"message": plain(shown["message"])} if shown else None,
    }


def _cycle(edges: Sequence[Edge]) -> str:
    if len(edges) > STEPS_MAX:
        return f"{len(edges)} transactions depend on one another in a cycle, so no order of them explains the history."
    steps = []
    for edge in edges:
        key = "" if edge.key is None else f" to key {edge.key}"
        steps.append(_STEPS.get(edge.kind, _OTHER).format(start=edge.start, end=edge.end, key=key))
    return f"{', and '.join(steps)}: a cycle, so no order of these transactions explains the history."
