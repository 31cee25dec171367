# mypy: disallow-any-explicit
"""One invocation of a campaign, as its record stores it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from splitbrain.harness.batch.campaign._essentials.essential import Essential
from splitbrain.harness.batch.campaign._recording.entries import FILE, safe_text, safe_texts
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.campaign_record import (
    CallEntry,
    EssentialEntry,
    TourEntry,
)
from splitbrain.harness.contracts._documents.fields import Json, JsonObject
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict

ClaimKey = tuple[str, str, str]
"""The target, the workload and the ID of a claim."""


class NamedFault(NamedTuple):
    """A fault family that the user asked for. `obstacle` is the reason why no run can inject it, if there is one."""

    target: str
    family: str
    obstacle: str


@dataclass(frozen=True, slots=True)
class Call:
    """An invocation of the command. It cannot pass unless all `claims` were checked, and all `faults` injected."""

    at_s: float
    targets: tuple[str, ...]
    from_seed: int
    bounds: JsonObject = field(default_factory=dict)
    claims: tuple[ClaimKey, ...] = ()
    faults: tuple[NamedFault, ...] = ()
    levels: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The rows of the isolation table, by target."""
    tours: Mapping[str, TourEntry] = field(default_factory=dict)
    """The targets that have a table of situations."""
    needs_fault: bool = False
    is_test: bool = False
    """Whether the command is `splitbrain test`."""
    repeats: tuple[str, ...] = ()
    """The folders of the earlier failures whose plans must pass."""
    stopped: Verdict | None = None
    """The best verdict that is left, if the invocation did not reach its end."""
    unrepeatable: tuple[str, ...] = ()
    """Those of `repeats` that were deleted, or whose plans no longer suit the target."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """A hash of each target's options."""
    changes: Mapping[str, str] = field(default_factory=dict)
    """What has changed in each target since the previous invocation (see `builds`)."""
    essentials: tuple[Essential, ...] = ()
    """The work that a pass of `splitbrain test` needs."""

    @classmethod
    def from_json(cls, raw: Json) -> Call | None:
        """Parses the `call` object of a line. Returns None for invalid input."""
        try:
            return cls.of(reading.validate(CallEntry, raw, FILE))
        except UsageError:
            return None

    @classmethod
    def of(cls, entry: CallEntry) -> Call:
        return cls(
            float(entry["at_s"]),
            safe_texts(entry["targets"]),
            entry["from_seed"],
            entry.get("bounds", {}),
            tuple(
                (safe_text(target), safe_text(workload), safe_text(id))
                for target, workload, id in entry.get("claims", ())
            ),
            tuple(NamedFault(*safe_texts(fault)) for fault in entry.get("faults", ())),
            {safe_text(target): safe_texts(levels) for target, levels in entry.get("levels", {}).items()},
            {safe_text(target): _tour(tour) for target, tour in entry.get("tours", {}).items()},
            entry.get("needs_fault", False),
            entry.get("is_test", False),
            safe_texts(entry.get("repeats", ())),
            unrepeatable=safe_texts(entry.get("unrepeatable", ())),
            settings={safe_text(target): safe_text(digest) for target, digest in entry.get("settings", {}).items()},
            changes={safe_text(target): safe_text(what) for target, what in entry.get("changes", {}).items()},
            essentials=tuple(map(essential_of, entry.get("essentials", ()))),
        )


def essential_of(entry: EssentialEntry) -> Essential:
    text, family, role, variant = safe_texts((entry["text"], entry["family"], entry["role"], entry["variant"]))
    obstacle, workload = safe_texts((entry["obstacle"], entry.get("workload", "")))
    return Essential(entry["kind"], text, family, role, variant, entry["times"], obstacle, workload)


def _tour(entry: TourEntry) -> TourEntry:
    obstacles = {situation: safe_text(why) for situation, why in entry["obstacles"].items()}
    return {"workload": safe_text(entry["workload"]), "obstacles": obstacles}
