"""The JSON output of every command other than `run`, `campaign`, `findings`, `gate` and `compare`."""

from collections.abc import Mapping, Sequence
from typing import Annotated, Literal, NotRequired, TypedDict

from splitbrain.harness.basics.json_types import Json, JsonObject, VerdictName, declared_by
from splitbrain.harness.contracts.checker import AnomalyDocument
from splitbrain.harness.documents.run import FailingShare, RunDocument

# What `shrink` and `verify` print about a failed run.

SMALLEST_RUN = r"^smallest(-\d+)?$"
"""Matches the name of the directory in which a run keeps the smallest failing run of one of its failures."""


class PlanSize(TypedDict):
    faults: list[str] | Literal["all"]
    time_s: float
    nodes: int
    concurrency: int
    keys: int | None
    statements: NotRequired[list[str]]
    """The forms of SQL statements, if the original run had any."""


# On a real cluster, the smallest plan is `repeated`, and `failed` counts the failures among those runs.
Shrinking = TypedDict(
    "Shrinking",
    {
        "tries": int,
        "stopped": bool,
        "repeated": NotRequired[int],
        "failed": NotRequired[int],
        "from": PlanSize,
        "to": PlanSize,
        "errors": int,
        "plan": NotRequired[str],
    },
)


class ShrinkDocument(RunDocument):
    """The smallest failing run, or the original run if the command was stopped before it had saved another."""

    shrunk: Shrinking
    """`stopped` is true if a limit ended the search, and `errors` counts the tries that ended in one. `plan` is the
    file with the smallest plan, if that has no run of its own."""


class NewBuildRuns(TypedDict):
    tried: int
    passed: int
    needed: int | None
    """The runs that must pass, or null if the old build was not seen to fail."""


class VerifyDocument(TypedDict):
    """Whether a new build has fixed a failure."""

    conclusion: str
    """`fixed`, `still failing`, `failing in another way` or `not enough evidence`."""
    exit_code: int
    claim: str
    confidence: float
    old: FailingShare
    new: NewBuildRuns
    lines: list[str]
    run: NotRequired[str]
    """The directory of the run that had failed."""
    regression: NotRequired[str]
    """The claim that `--add-to` added, and its file."""
    report: NotRequired[str]
    """The report of a failing run of the new build."""


# What `check`, `replay`, `export`, `logs` and `maelstrom test` print with `--json`, unless it is a run's result.


class SkippedEvent(TypedDict):
    event: int | None
    line: int | None
    message: str


class ConcessionsDocument(TypedDict):
    """What `--lenient` ignored."""

    strays: int
    """Completions without an invocation."""
    unanswered: int
    """Operations whose completions were ignored."""
    operations: int
    """Operations that the checker rejected."""
    times_back: int
    """Events with an earlier time than the previous event."""
    problems: list[SkippedEvent]


class CheckDocument(TypedDict):
    """The result of checking a history against a model."""

    verdict: VerdictName
    model: str
    ops: int
    seconds: float
    why: str
    anomalies: list[AnomalyDocument]
    flow: str | None
    independent: bool
    """Whether values were read as pairs of a key and a value."""
    truncated: bool
    notes: list[str]
    lenient: ConcessionsDocument | None
    stats: JsonObject


class DifferenceDocument(TypedDict):
    """The first event at which a simulated replay differs. An event is null if its history has ended."""

    event: int
    recorded: Json
    replayed: Json
    causes: list[str]
    """The changed inputs. If there are none, `circumstances` has other hints."""
    circumstances: list[str]


class ReplayComparison(TypedDict):
    identical: bool
    difference: NotRequired[DifferenceDocument]
    recorded_by: NotRequired[str]
    """Present if another version of splitbrain recorded the run. The history may then differ."""
    recurred: NotRequired[bool]
    """Present if the recorded run failed, unless the replay ended in an error. True if it shows the same failure."""


class ReplayDocument(RunDocument, ReplayComparison):
    """The result of a replay, and whether its history is the recorded one."""


class ExecDocument(TypedDict):
    """The result of the command that `replay --exec` ran."""

    status: int
    """Its exit code, or 128 plus the number of the signal that ended it."""
    output: str
    killed: bool
    timed_out: bool
    report: dict[str, str]
    report_problem: str
    node: str
    exit_code: int


class LogsDocument(TypedDict):
    """The timeline of a run."""

    notes: list[str]
    entries: list[Annotated[JsonObject, declared_by("timeline.entries.Entry")]]


class SeriesRun(TypedDict):
    seed: int
    judged: list[JsonObject]
    """For each claim: `claim`, `verdict`, `why`, and its violations as `sightings`, among other fields."""
    problem: str
    folder: str
    """Empty if the run was not saved."""
    ops: int
    virtual_s: float
    wall_s: float
    applied: list[str]
    """The kinds of fault that took effect."""
    seen: None
    properties: list[JsonObject]
    has_exceeded_quota: bool
    cpu_s: float
    logged: dict[str, str]
    is_abandoned: bool
    unclaimed: list[JsonObject]
    warnings: dict[str, str]
    test_faults: list[str]
    verdict: VerdictName


class SeriesDocument(TypedDict):
    """The result of `maelstrom test` with several runs."""

    verdict: VerdictName
    exit_code: int
    runs: list[SeriesRun]


# The JSON output of the commands that run nothing, such as `doctor`, `lint` and `list`, and of a usage error.

DoctorDocument = Mapping[str, Mapping[str, str | None]]
"""For each cluster or machine, and each capability: null if it is available, or else the reason why not."""

PluginNamesDocument = dict[str, list[str]]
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


# The output of the commands that search for known bugs: `selftest --json` and `bugs reproduce --json`.


class DetectionDocument(TypedDict):
    """The run in which a search found a planted bug, after trying `seeds` seeds."""

    seeds: int
    seed: int
    workload: str
    nemeses: Sequence[str]
    claim: str
    anomaly: str
    message: str


class BugSearches(TypedDict):
    """The searches (`hunts`) for one planted bug, of which `found` succeeded. Times are medians."""

    target: str
    bug: str
    story: str
    hunts: int
    found: int
    median_seeds: float | None
    virtual_s: float
    wall_s: float
    example: DetectionDocument | None
    problem: str


_VerdictCounts = TypedDict("_VerdictCounts", {"pass": int, "inconclusive": int, "error": int, "fail": int})


class TrialRuns(_VerdictCounts):
    """The runs of one predefined test of a correct store."""

    target: str
    trial: int
    workload: str
    nemeses: list[str]
    runs: int
    whys: list[str]
    """The reasons why runs did not pass."""
    wall_s: float


class LostTask(TypedDict):
    """A search or a run that crashed."""

    name: str
    why: str
    traceback: str


class SelftestDocument(TypedDict):
    """Whether the planted bugs were found, and the correct stores passed."""

    verdict: VerdictName
    exit_code: int
    told: str
    """The result as a sentence."""
    wall_s: float
    bugs: list[BugSearches]
    stores: list[TrialRuns]
    lost: list[LostTask]


class SeedDocument(TypedDict):
    """One run. `claim` and `message` are null unless the bug occurred."""

    seed: int
    verdict: VerdictName
    claim: str | None
    message: str | None
    problem: str | None
    run: str | None
    wall_s: float


class ReleaseRuns(TypedDict):
    version: str
    runs: list[SeedDocument]


class ReproductionDocument(TypedDict):
    """The runs of a published bug's affected version (`broken`) and fixed version (`repaired`)."""

    bug: str
    verdict: VerdictName
    seconds: float
    broken: ReleaseRuns
    repaired: ReleaseRuns
