"""The time that a system gets to recover."""

from __future__ import annotations

from dataclasses import dataclass

from splitbrain.harness.judging._stalls import Stalls
from splitbrain.harness.running.execution.journal import Journal


@dataclass(frozen=True, slots=True)
class Wait:
    """A wait of `allowed_s` from `since_ns`. The stalls of the harness postpone its end."""

    journal: Journal
    since_ns: int
    allowed_s: float

    @classmethod
    def from_now(cls, journal: Journal, allowed_s: float) -> Wait:
        return cls(journal, journal.now(), allowed_s)

    @property
    def end_ns(self) -> int:
        return Stalls(self.journal.stalls or ()).deadline_ns(self.since_ns, round(self.allowed_s * 1e9))

    @property
    def left_s(self) -> float:
        return (self.end_ns - self.journal.now()) / 1e9
