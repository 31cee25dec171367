"""Targets whose workload must first learn, by experiment, how to use the system.

Learning is a run of its own, with one client, no faults and the workload option `learn`. Its operations have the name
`LEARN`. Each completes with one of three values: `{"progress": TEXT}`, and at last `{"result": TEXT}` or
`{"problem": TEXT}`. The result is kept in a file, and becomes part of the plan of every later run.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Protocol

LEARN = "learn"

OUTDATED = "outdated"
"""The statistic of a claim that says what to do if the system no longer matches what was learned."""


class Notebook(Protocol):
    """The file with what was learned. A target that has yet to read it has the attribute `notebook`.

    `described` is the target's description as its plan has it, with references in place of secrets.
    """

    file: Path

    def recall(self, described: Mapping[str, Any]) -> dict[str, Any] | None:
        """Returns `described` with the contents of the file, or None if learning is due. Raises `UsageError`."""
        ...

    def store(self, described: Mapping[str, Any], result: str, hide: Callable[[Any], Any]) -> dict[str, Any]:
        """Writes and reports the result of learning, and returns the same as `recall`. `hide` masks secrets."""
        ...


@cache
def tell_once(text: str) -> None:
    """Prints a fact about what was learned. Gates and campaigns do not show the reason of a pass, which has it too."""
    if text:
        logging.getLogger("splitbrain").warning("%s", text)
