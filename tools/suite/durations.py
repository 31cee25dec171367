"""The measured durations in `tests/durations`: one file for each tier, with seconds by test file and case.

The file that lists a case determines its tier. `null` means that the case has not been measured yet.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path

FOLDER = Path("tests/durations")
TIERS = ("quick", "system", "long")

REST = "*"
"""The name of the entry that holds the sum of a file's unlisted quick cases."""

QUICK_S_MAX = 2.0
"""The limit for a new case in the quick tier: enough for a simulated run from the command line."""

SYSTEM_S_MAX = 20.0
"""The limit for a new case in the system tier: enough for one short run on real nodes."""

LISTED_S_MIN = 0.5
"""Cheaper quick cases are not listed. They are the great majority, and noise cannot take one to `QUICK_S_MAX`."""


def file_of(case: str) -> str:
    return case.partition("::")[0]


def rest_of(file: str) -> str:
    return f"{file}::{REST}"


def slower(one: str, other: str) -> str:
    return max(one, other, key=TIERS.index)


def tier_by_cost(seconds: float) -> str:
    if seconds <= QUICK_S_MAX:
        return "quick"
    if seconds <= SYSTEM_S_MAX:
        return "system"
    return "long"


@dataclass
class Durations:
    """Seconds by tier and by pytest's ID of the case."""

    tiers: dict[str, dict[str, float | None]]

    @classmethod
    def load(cls, root: Path) -> Durations:
        tiers = {}
        for tier in TIERS:
            files = json.loads((root / FOLDER / f"{tier}.json").read_text())
            tiers[tier] = {f"{file}::{name}": seconds for file in files for name, seconds in files[file].items()}
        return cls(tiers)

    def save(self, root: Path) -> None:
        for tier, cases in self.tiers.items():
            files: dict[str, dict[str, float | None]] = {}
            for case, seconds in cases.items():
                file, _, name = case.partition("::")
                files.setdefault(file, {})[name] = seconds
            (root / FOLDER / f"{tier}.json").write_text(json.dumps(files, indent=1, sort_keys=True) + "\n")

    def listed_tier(self, case: str) -> str | None:
        return next((tier for tier in TIERS if case in self.tiers[tier]), None)

    def stale(self, tier: str, root: Path, collected: Collection[str]) -> list[str]:
        """Returns the entries of cases that no longer exist. `collected` has all cases of some of the files."""
        files = {file_of(case) for case in collected}
        stale = []
        for case in self.tiers[tier]:
            file = file_of(case)
            is_missing = file in files and case not in collected and case != rest_of(file)
            if is_missing or not (root / file).exists():
                stale.append(case)
        return stale

    def remove(self, case: str) -> None:
        for cases in self.tiers.values():
            cases.pop(case, None)

    def record(self, case: str, tier: str, seconds: float) -> str:
        """Stores the duration of a case that ran in `tier`, and returns its tier. Cost moves only an unlisted case."""
        if self.listed_tier(case) is None:
            tier = slower(tier, tier_by_cost(seconds))
        self.remove(case)
        if tier != "quick" or seconds >= LISTED_S_MIN:
            self.tiers[tier][case] = round(seconds, 1)
        return tier

    def record_rests(self, quick_cases: Collection[str], measured: Mapping[str, float]) -> None:
        """Stores the sum of each file whose unlisted quick cases were all measured."""
        unlisted: dict[str, list[str]] = {}
        for case in quick_cases:
            cases = unlisted.setdefault(file_of(case), [])
            if self.listed_tier(case) is None:
                cases.append(case)
        for file, cases in unlisted.items():
            if not cases:
                self.remove(rest_of(file))
            elif all(case in measured for case in cases):
                self.tiers["quick"][rest_of(file)] = round(sum(measured[case] for case in cases), 1)
