"""Builds messages about the Linux features that a program requested and the simulator does not support."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any


def by_program(programs: Iterable[Mapping[str, Any]]) -> dict[str, list[str]]:
    """Maps each program to the unsupported features that the program requested. `programs` comes from the
    supervisor."""
    return {program["name"]: list(program["refused"]) for program in programs if program.get("refused")}


def suspects(refused: Mapping[str, Sequence[str]], crashed: Collection[str], problem: str) -> dict[str, Sequence[str]]:
    """Returns the part of `refused` that concerns the nodes that crashed, or that the error `problem` names.

    A program that keeps working has coped with the refusal.
    """
    named = {*crashed, *re.findall(r"[\w-]+", problem.partition("\n")[0])}
    return {program: features for program, features in refused.items() if program.partition(".")[0] in named}


def explain(refused: Mapping[str, Iterable[str]], node: str | None = None) -> str:
    """Returns a sentence that lists the unsupported Linux features that the programs used. If `node` is given, only the
    programs of that node are considered.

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
    """Extends a node's failure message with the unsupported Linux features that the node's programs used."""
    return "; ".join(filter(None, (message, explain(by_program(programs), node))))
