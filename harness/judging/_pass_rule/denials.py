"""Recognizes a run in which the system denied the clients' requests, so that the login can be named as the cause.

The words of an error choose only the explanation of a verdict, and never the verdict.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._replies import rows_with_error
from splitbrain.harness.judging._pass_rule.refusals import wording
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.judging.common_errors import CHARS_MAX, error_text

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_PHRASES = (
    r"authenticat|authori[sz]|auth token|user name is empty",
    r"\b(?:no.?auth|noperm|wrongpass)\b|invalid password",
    r"access.(?:denied|refused)|no permission|permissions violation",
    r"etcdserver: permission denied|permission denied for",  # alone, these words may be about a server's files
    r"(?:demands|needs) a login|not accept the login",
    r"is not allowed to connect|pg_hba\.conf",  # no user may log in from the address of the clients
)
_PHRASE = re.compile("|".join(_PHRASES), re.IGNORECASE)

_SHARE_MIN = 0.25
"""The share of all operations that must be denied. A user who may only read is denied less than half of some loads."""

_ERRORS_SHOWN = 2
"""A client whose login is refused also tries without one, and only both errors together explain the cause."""


def description(history: History) -> str:
    """Says how many requests were denied, if they are most of those that were not served. Otherwise returns ""."""
    rows = rows_with_error(history, "type", _is_denial)
    if not rows:
        return ""
    answers = client_answers(history)
    if len(rows) < _SHARE_MIN * len(answers) or 2 * len(rows) <= answers.served.count(0):
        return ""
    texts = [error_text(error.get("text") or error)[:CHARS_MAX] for error in (history[row].error for row in rows)]
    examples = {wording(text): text for text in texts}
    words = "; ".join(examples[usual] for usual, _ in Counter(map(wording, texts)).most_common(_ERRORS_SHOWN))
    return f"the system denied {len(rows):,} of {len(answers):,} requests because of the clients' login ({words})"


def _is_denial(error: Mapping[str, Any]) -> bool:
    """An HTTP client has no options for a login, and its errors already name the status."""
    return "status" not in error and bool(_PHRASE.search(error_text(error)))
