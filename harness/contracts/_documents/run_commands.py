"""What `check`, `replay`, `export`, `logs` and `maelstrom test` print with `--json`, unless it is a run's result."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from splitbrain.harness.contracts._documents.fields import Json, JsonObject, VerdictName
from splitbrain.harness.contracts._documents.run import AnomalyDocument, RunDocument
from splitbrain.harness.contracts._documents.run_files import MessageDocument, TimelineEntry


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


class CoreFile(TypedDict):
    node: str
    file: str
    executable: str
    sysroot: str
    command: str
    """The command that opens it in gdb."""


class SnapshotSummary(TypedDict):
    folder: str
    at_ns: int
    is_end: bool
    data: dict[str, str]
    """The copy of each node's data directory."""
    events: int
    messages: int
    last: list[MessageDocument]
    cores: list[CoreFile]


class SnapshotDocument(SnapshotSummary):
    """What `replay --until` saved."""

    exit_code: int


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


class TracedCall(TypedDict):
    line: int
    text: str


class TraceSummary(TypedDict):
    files: list[str]
    equal: int
    """The number of calls before the first difference. `before` has the last of them."""
    before: list[str]
    differing: list[TracedCall | None] | None
    """The first call of each file that differs. Null stands for the end of a file."""
    identical: bool


class TraceDocument(TraceSummary):
    """The comparison of two executions' system calls by `replay --trace`."""

    exit_code: int


class ExportSummary(TypedDict):
    file: str
    bytes: int
    included: int
    programs_left_out: int
    withheld: dict[str, str]
    """The files that may hold a secret, each with the reason."""
    variables: list[str]
    """The variables that a replay on another machine needs."""
    visible: list[str]
    """The passwords whose text the plan also has elsewhere."""
    images: list[str]


class ExportDocument(ExportSummary):
    """What `export` wrote."""

    exit_code: int


class LogsDocument(TypedDict):
    """The timeline of a run."""

    notes: list[str]
    entries: list[TimelineEntry]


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
