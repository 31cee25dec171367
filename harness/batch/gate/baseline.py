"""The baseline: a list of known violations that a gate accepts temporarily. New violations still fail the gate.

    accepted:
      - {claim: lww-keeps-writes, anomaly: lost-write, reason: last write wins, issue: "#12", expires: 2027-03-31}

An entry accepts one anomaly of one case until the expiry date. The field `claim` is the full name of the case. Every
entry needs a reason. If the anomaly no longer occurs, the gate reports that the entry can be removed.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date, timedelta
from pathlib import Path
from typing import Any

import yaml
from pydantic import BaseModel, ConfigDict, Field, ValidationError

from splitbrain.harness.running.planning import documents

TERM = timedelta(days=90)
"""The time after which a newly generated baseline entry expires."""


class _Entry(BaseModel):
    model_config = ConfigDict(frozen=True, extra="forbid")

    claim: str
    anomaly: str
    reason: str = Field(min_length=1)
    issue: str = ""
    expires: date | None = None


class _File(BaseModel):
    model_config = ConfigDict(frozen=True, extra="forbid")

    accepted: list[_Entry] = []


@dataclass(frozen=True, slots=True)
class Accepted:
    """A known violation. `line` is its 1-based line in the baseline file, or 0 if it was not read from a file."""

    claim: str
    anomaly: str
    reason: str
    issue: str = ""
    expires: date | None = None
    file: str = ""
    line: int = 0

    def expired(self, today: date) -> bool:
        """Returns whether the entry has expired. An entry is still valid on its expiry date."""
        return self.expires is not None and today > self.expires

    def covers(self, claim: str, anomaly: str, today: date) -> bool:
        """Returns whether this baseline entry tolerates the given anomaly for the given claim."""
        return (self.claim, self.anomaly) == (claim, anomaly) and not self.expired(today)


def load(path: Path) -> list[Accepted]:
    """Returns the entries of a baseline file in order. Raises `PlanError` with the file and line of an error."""
    document = documents.read(path, _File)
    try:
        parsed = _File.model_validate({} if document.value is None else document.value)
    except ValidationError as problem:
        raise documents.explain(problem, document, _File) from None
    return [
        Accepted(**entry.model_dump(), file=document.file, line=document.line(("accepted", place)))
        for place, entry in enumerate(parsed.accepted)
    ]


def renewed(
    standing: Sequence[Accepted], found: Iterable[tuple[str, str]], gone: Iterable[Accepted], today: date
) -> str:
    """Returns the text of an updated baseline.

    Keeps the entries of `standing`, except for expired entries and the entries in `gone`. Each new (case, anomaly) pair
    in `found` gets an entry that expires after `TERM` and has a placeholder reason.
    """
    dropped = set(gone)
    kept = [entry for entry in standing if entry not in dropped and not entry.expired(today)]
    known = {(entry.claim, entry.anomaly) for entry in kept}
    reason = f"accepted on {today}; add a reason"
    new = [Accepted(*pair, reason, expires=today + TERM) for pair in dict.fromkeys(found) if pair not in known]
    return yaml.safe_dump({"accepted": [_plain(entry) for entry in [*kept, *new]]}, sort_keys=False, allow_unicode=True)


def _plain(entry: Accepted) -> dict[str, Any]:
    fields = {name: getattr(entry, name) for name in _Entry.model_fields}
    return {name: value for name, value in fields.items() if value}
