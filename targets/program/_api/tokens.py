"""Takes the token from the output of a setup step."""

from __future__ import annotations

import re

from splitbrain.harness.contracts import _issued_token
from splitbrain.harness.contracts.errors import NodeError


def receive(pattern: str | bool, output: str) -> None:
    """Remembers the last line, or else the last match of a pattern or of its first group. Raises `NodeError`."""
    matches = list(re.finditer(pattern if isinstance(pattern, str) else r".*\S", output, re.MULTILINE))
    token = (matches[-1][min(1, matches[-1].re.groups)] or "").strip() if matches else ""
    if not token or not token.isprintable():
        expected = f"a match of {pattern!r}" if isinstance(pattern, str) else "a line with the token"
        raise NodeError(f"the setup step printed no token: expected {expected}; its output is in the log `setup`")
    _issued_token.remember(token)
