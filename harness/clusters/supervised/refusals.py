"""Messages that name the features of Linux that the simulator refused to a program."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any


def by_program(programs: Iterable[Mapping[str, Any]]) -> dict[str, list[str]]:
    """Returns the refused features of each program that has any. `programs` is the supervisor's list of programs."""
    return {program["name"]: list(program["refused"]) for program in programs if program.get("refused")}


def explain(refused: Mapping[str, Iterable[str]], node: str | None = None) -> str:
    """Returns a sentence that names the refused features of all programs, or of those on `node`.

    Returns an empty string if nothing was refused.
    """
    programs: dict[str, list[str]] = {}
    for name, features in sorted(refused.items()):
        if node is None or name.partition(".")[0] == node:
            programs.setdefault(", ".join(features), []).append(name)
    if not programs:
        return ""
    requests = "; ".join(f"{features} (used by {', '.join(names)})" for features, names in programs.items())
    return f"a possible cause is that the simulator does not support {requests}"


def with_refusals(message: str, programs: Iterable[Mapping[str, Any]], node: str) -> str:
    """Returns a message about the failure of a node, followed by the features that were refused to its programs."""
    return "; ".join(filter(None, (message, explain(by_program(programs), node))))
