"""The JSON output of the commands that run nothing, such as `doctor`, `lint` and `list`, and of a usage error."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NotRequired, TypeAlias, TypedDict

from splitbrain.harness.contracts._documents.fields import Json

DoctorDocument: TypeAlias = Mapping[str, Mapping[str, str | None]]
"""For each cluster or machine, and each capability: null if it is available, or else the reason why not."""

PluginNamesDocument: TypeAlias = dict[str, list[str]]
"""The names of the installed plugins, by kind."""


class CleanDocument(TypedDict):
    """What was removed, by cluster or by machine. The files of the simulation cache are under `cache`."""

    removed: dict[str, list[str]]
    """Old runs are under `runs`. With `--dry-run`, they still exist."""
    spared: NotRequired[dict[str, str]]
    """The reason why each other old run was kept."""


class ManualPageDocument(TypedDict):
    """The name and the whole text of a page of the manual."""

    page: str
    text: str


class FoundSection(TypedDict):
    """A section of the manual that matches a search."""

    page: str
    """The name by which `splitbrain docs` prints the page."""
    title: str
    """The title of the page."""
    heading: str
    anchor: str
    """The fragment of a link to the section."""
    excerpt: str


class ManualSearchDocument(TypedDict):
    """The sections that match the query, the best first."""

    query: str
    sections: list[FoundSection]


class LintDocument(TypedDict):
    """The number of cases in the claims files, and a line for each mistake in any file."""

    cases: int
    mistakes: list[str]
    unchecked: NotRequired[list[str]]
    """A line for each image that was not at hand, with what could not be checked without it."""


class UsageErrorDocument(TypedDict):
    """What any command prints instead of its result if the command line or a file is invalid."""

    error: str
    """The message, which has a line for each mistake in a file."""
    file: NotRequired[str]
    """The file with the first mistake, if it is known."""
    line: NotRequired[int]
    exit_code: int
    """Always 2."""


class BugStory(TypedDict):
    story: str
    shows_as: list[str]
    """The checkers or types of anomaly that reveal it."""


class PlantedBugsDocument(TypedDict):
    """The bugs that can be planted, by target and name."""

    bugs: dict[str, dict[str, BugStory]]


class PlantedBug(BugStory):
    name: str


class DeclaredClaim(TypedDict):
    id: str
    expect: Json
    workload: str
    nemeses: list[str]


class OptionDocument(TypedDict):
    name: str
    default: Json
    required: bool
    takes: str
    meaning: str


class PluginFacts(TypedDict, total=False):
    workloads: list[str]
    """Of a protocol or a target. A target also has `clusters`, `claims` and `bugs`."""
    clusters: list[str]
    claims: list[DeclaredClaim]
    bugs: list[PlantedBug]
    model: str | None
    """Of a workload, as are `expectations`."""
    expectations: list[str]
    needs: list[str]
    """The capabilities of a cluster that a nemesis requires."""
    members: list[str]
    """The nemeses of a package."""
    models: dict[str, list[OptionDocument]]
    """The data types that a checker supports, with their options."""


class PluginDocument(PluginFacts):
    """The description of a plugin."""

    kind: str
    name: str
    summary: str
    text: str
    options: list[OptionDocument]
