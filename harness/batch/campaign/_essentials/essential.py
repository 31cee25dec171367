# mypy: disallow-any-explicit
"""One item of the work that a pass of `splitbrain test` needs."""

from __future__ import annotations

from dataclasses import dataclass

from splitbrain.harness.contracts._documents.campaign_record import EssentialEntry, EssentialKind


@dataclass(frozen=True, slots=True)
class Essential:
    """Something that must happen to the system in runs that pass. `EssentialEntry` describes the fields."""

    kind: EssentialKind
    text: str
    family: str = ""
    role: str = ""
    variant: str = ""
    times: int = 1
    obstacle: str = ""
    workload: str = ""

    def to_json(self) -> EssentialEntry:
        return {
            "kind": self.kind,
            "text": self.text,
            "family": self.family,
            "role": self.role,
            "variant": self.variant,
            "times": self.times,
            "obstacle": self.obstacle,
            "workload": self.workload,
        }


FIRST_RUNS = Essential("first-runs", "the short runs that measure the system")
"""The item that is on the list until those runs have ended, because they may add further items."""
