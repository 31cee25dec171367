"""The variables of a Compose project, and their replacement in the values of a file."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from splitbrain.harness.running.planning._reading.documents import Document, Location
from splitbrain.targets.compose import provenance
from splitbrain.targets.compose.interpolation import Lookup, substitute
from splitbrain.targets.compose.tree import Budget


@dataclass(slots=True)
class Environment:
    """The variables that a compose file can refer to.

    `fixed` takes precedence over the environment of this process, which takes precedence over `defaults`. `used`
    collects the variables that were taken from this process. With `tokens`, free-text fields get tokens instead of
    values (see `provenance`).
    """

    fixed: Mapping[str, str] = field(default_factory=dict)
    defaults: dict[str, str] = field(default_factory=dict)
    used: dict[str, str] = field(default_factory=dict)
    tokens: bool = False

    def get(self, name: str) -> str | None:
        """Returns the value of a variable, or None if it is not set."""
        if name in self.fixed:
            return self.fixed[name]
        if name in os.environ:
            return self._given(provenance.Variable(self.used.setdefault(name, os.environ[name]), name))
        return self._given(self.defaults[name]) if name in self.defaults else None

    def as_text(self, value: str | None) -> str | None:
        """Returns what a free-text field holds for the value of a variable."""
        return provenance.marked(value and self._given(value))

    def _given(self, value: str) -> str:
        return value if self.tokens else str(value)


@dataclass(slots=True)
class Journal:
    """The files that a project has read so far, their size, and the first use of each variable that is not set."""

    files: list[Path] = field(default_factory=list)
    budget: Budget = field(default_factory=Budget)
    unset: dict[str, tuple[Document, Location]] = field(default_factory=dict)

    def notes(self) -> list[str]:
        """Returns one warning for the variables that are not set, if there are any."""
        if not self.unset:
            return []
        first, *others = self.unset
        document, location = self.unset[first]
        also = f" (nor {'are' if others[1:] else 'is'} {', '.join(others)})" if others else ""
        message = f"the variable {first} is not set{also}, and is replaced by nothing; for a shell, write $${first}"
        return [str(document.error(message, location))]


def interpolated(
    document: Document, value: Any, location: Location, lookup: Lookup, journal: Journal | None = None
) -> Any:
    """Replaces the variables in every string of `value`, which was read at `location`. Raises `PlanError`."""
    journal = journal or Journal()
    journal.budget.spend(1, len(str(location[-1])) if location else 0, document.file, document.line(location))
    if isinstance(value, dict):
        return {name: interpolated(document, one, (*location, name), lookup, journal) for name, one in value.items()}
    if isinstance(value, list):
        return [interpolated(document, one, (*location, place), lookup, journal) for place, one in enumerate(value)]
    if not isinstance(value, str):
        return value
    unset: list[str] = []
    try:
        if "\0" in (plain := provenance.revealed(substitute(value, lookup, unset=unset))):
            raise ValueError("a value cannot contain a zero byte")
        text = provenance.with_tokens(value, plain, location, lookup, Path(document.file).parent)
    except ValueError as problem:
        raise document.error(f"{'.'.join(map(str, location))}: {problem}", location) from None
    journal.budget.spend(0, max(len(text), len(plain), len(value)), document.file, document.line(location))
    for name in unset:
        journal.unset.setdefault(name, (document, location))
    return text
