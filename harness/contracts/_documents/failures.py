"""What `shrink`, `explain` and `verify` store and print about a failed run."""

from __future__ import annotations

from typing import Annotated, Literal, NotRequired, TypeAlias, TypedDict

from splitbrain.harness.contracts._documents.cause import Cause, FailingShare
from splitbrain.harness.contracts._documents.fields import JsonObject, between, default, matching
from splitbrain.harness.contracts._documents.run import FaultDocument, RunDocument

VARIATIONS_MAX = 1000
UNRECORDED_REVISION = 3
"""The revision of the simulators in the only release that stored rates without one."""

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


class ContinuationShare(FailingShare):
    """The runs that repeated the recorded run until `at_s`, and then continued with other seeds."""

    at_s: float


class TellingLineDocument(TypedDict):
    """A log line or error of the recorded run, and the number of other failing runs that have a similar one."""

    source: str
    text: str
    failing: int


class ExplanationDocument(TypedDict):
    """The results of the experiments on a failed run: explanation.json."""

    format: Literal[1]
    claim: str
    subject: str
    sentences: list[str]
    injected: list[str]
    needed: list[str]
    """The smallest subset of the `injected` faults with which the failure was seen."""
    untested: NotRequired[list[str]]
    """The faults of `needed` that may be needless, because no replay has decided whether the others suffice."""
    cause: NotRequired[Cause | None]
    without_faults: FailingShare
    with_needed: FailingShare
    """The result with those faults, or with all if none is needed."""
    without: dict[str, FailingShare]
    """The result of omitting each of them."""
    continuations: list[ContinuationShare]
    lines: list[TellingLineDocument]
    failing: int
    """With `passing`, the runs whose `lines` were compared."""
    passing: int
    runs: int
    is_complete: bool
    """False if the budget or an interrupt ended the experiments."""


class ExplainDocument(ExplanationDocument):
    """The explanation of a failed run, with the paths of its HTML and Markdown reports."""

    report: str
    finding: str
    exit_code: int


class FailureRateDocument(TypedDict):
    """The results of the first `tried` variations of a failing plan. Earlier releases wrote failure-rate.json."""

    format: Literal[1]
    claim: str
    subject: str
    plan: JsonObject
    """It lacks the fields that select the build."""
    revision: Annotated[int, default(UNRECORDED_REVISION)]
    """The revision of the simulators that measured the rate."""
    tried: Annotated[int, between(0, VARIATIONS_MAX)]
    failed: Annotated[int, between(0, VARIATIONS_MAX)]
    passed: Annotated[int, between(0, VARIATIONS_MAX)]
    shows_without_success_in_faults: NotRequired[bool]
    """Whether a variation has shown the failure although no operation succeeded during its faults."""


class FailingRunDocument(TypedDict):
    """A plan that has failed. Times count from the start of its load."""

    plan: JsonObject
    """It lacks the fields that select the build."""
    faults: list[FaultDocument]
    load_s: float
    violated_s: float


class SampleRun(TypedDict):
    plan: JsonObject
    """It lacks the fields that select the build."""
    hash: str
    """The hash of the run's system calls."""


class FixRuns(TypedDict):
    """The runs of a changed build that have not shown the failure."""

    build: str
    """A hash of the build's settings."""
    files: dict[str, str]
    """The hash of each file that the runs have used. The counts are void once one of them changes."""
    tried: Annotated[int, between(0, 100 * VARIATIONS_MAX)]
    passed: Annotated[int, between(0, 100 * VARIATIONS_MAX)]
    with_known_gap: Annotated[int, between(0, 100 * VARIATIONS_MAX), default(0)]
    """The runs that lack only a success during their faults, which the failure does not need."""
    tried_as_recorded: Annotated[int, between(0, VARIATIONS_MAX)]
    """The further runs, with all faults of the recorded run."""
    passed_as_recorded: Annotated[int, between(0, VARIATIONS_MAX)]
    tried_harder: Annotated[int, between(0, VARIATIONS_MAX)]
    """The last runs, with a second type of fault or a longer load."""
    passed_harder: Annotated[int, between(0, VARIATIONS_MAX)]
    has_substitutes: bool
    """Whether the build no longer does what a fault of the plan waits for."""
    sample: NotRequired[SampleRun]
    """The counts are void unless this run still makes the same system calls."""


Stage: TypeAlias = Literal["faults", "rate", "cause", "load"]


class FailureRecord(TypedDict):
    """What replays have shown about one failure of a run."""

    claim: str
    subject: str
    name: str
    """The test or the error that tells this failure from others of its claim and subject. It may be empty."""
    is_duplicate: bool
    """Whether something took effect twice."""
    finished: NotRequired[list[Stage]]
    """The stages of the reduction that are complete."""
    tried: NotRequired[list[str]]
    """A hash of each smaller plan that was tried."""
    cause: NotRequired[Cause]
    smallest: NotRequired[FailingRunDocument]
    run: NotRequired[Annotated[str, matching(SMALLEST_RUN)]]
    """The directory of the smallest failing run, inside that of the recorded run."""
    rate: NotRequired[FailureRateDocument]
    """A plan that fails reliably, and how often."""
    fix: NotRequired[FixRuns]


class FailureRecords(TypedDict):
    """The records of a run's failures: failures.json."""

    format: Literal[1]
    failures: list[FailureRecord]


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
