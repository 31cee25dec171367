"""Lets this version of splitbrain and another one search for the same bugs, and compares their CPU times."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import geometric_mean

from benchmarks.common import SPLITBRAIN, Parser
from benchmarks.mutation.first_violation import Search

THIS, OTHER = "this", "other"


def add_option(parser: Parser) -> None:
    parser.add_argument("--against", type=Path, metavar="PROGRAM", help="the `splitbrain` program to compare with")


class Race:
    """The searches of both versions. The other version searches only for the bugs that this one has found."""

    def __init__(self, against: Path | None) -> None:
        self.versions = {THIS: SPLITBRAIN} | ({OTHER: (str(against.absolute()),)} if against else {})
        self._searches: dict[str, dict[str, Search]] = {version: {} for version in self.versions}

    def run(self, bug: str, search: Callable[[str, Sequence[str]], Search]) -> Search:
        """Calls `search` with the name and the command of each version. Returns the result of this version."""
        for version, command in self.versions.items():
            self._searches[version][bug] = done = search(version, command)
            print(f"{bug:54} {version:5} {done}", flush=True)
            if not done.found:
                break
        return self._searches[THIS][bug]

    def summarize(self) -> None:
        for version, searches in self._searches.items():
            print(f"{version}: {sum(one.found for one in searches.values())} of {len(searches)} found")
        ours, theirs = self._searches[THIS], self._searches.get(OTHER, {})
        if ratios := [ours[bug].cpu_s / one.cpu_s for bug, one in theirs.items() if one.found]:
            print(
                f"this / other, over the {len(ratios)} searches in which both succeeded: {geometric_mean(ratios):.2f}"
            )
