"""The result of a gate."""

from typing import Annotated, Literal, NotRequired, TypedDict

from splitbrain.harness.basics.json_types import Json, JsonObject, VerdictName, between
from splitbrain.harness.documents.campaign import CrashPoints, NeverHit
from splitbrain.harness.documents.run import Finding

_NUMBER_MAX = (1 << 63) - 1

EntryState = Literal["shown", "unexplained", "absent", "expired", "unknown", "vague", "untried"]
TestResult = Literal["passed", "failed", "known", "skipped"]


class SearchChoice(TypedDict):
    """What the search chose for a run. Only the gate reads it."""

    claim: str
    plan: JsonObject
    measures: NotRequired[bool]


class ViolationDocument(TypedDict):
    """A violation, and the run that showed it."""

    seed: Annotated[int, between(0, _NUMBER_MAX)]
    anomaly: str
    message: str
    witness: list[str]
    """The lines of the counterexample."""
    finding: NotRequired[Finding]
    """The explanation of the failure, if its run was saved."""
    command: str
    """The command that repeats the run."""
    run: str
    """The path of the run folder. Empty if the run was not saved."""
    fingerprint: str
    """The same for every run that shows this anomaly in this case."""
    subject: NotRequired[str]
    """The assertion or test command that failed."""
    causes: NotRequired[list[str]]
    choice: NotRequired[SearchChoice]
    remark: NotRequired[str]
    """What tells the run from the claim's usual run with the same seed."""
    basis: NotRequired[str]
    """The sentence that names the servers' settings, if the claim is a default claim that rests on them."""
    replayed: NotRequired[bool]
    """Present if the plan is, or varies, that of an earlier failure."""


class KnownViolation(ViolationDocument):
    """A violation that the baseline accepts."""

    reason: str
    issue: str
    expires: str
    baseline: str
    """The entry, as FILE:LINE."""


class ReportedTest(TypedDict):
    """A test that a test command reports."""

    command: str
    name: str
    result: TestResult
    message: NotRequired[str]
    """That of its first failure."""


class FollowUp(TypedDict):
    """The commands that add a failure as a regression test, and that look for it in another build."""

    regression: str
    other_build: str


class CaseDocument(TypedDict):
    """The result of one claim, for one target under one list of nemeses. Optional fields are omitted if empty."""

    name: str
    claim: str
    file: str
    line: int
    target: str
    workload: str
    cluster: str
    nemeses: list[str]
    expect: Json
    verdict: VerdictName
    why: str
    wanted: int
    """The number of runs that must pass."""
    runs: Annotated[int, between(0, _NUMBER_MAX)]
    clean: int
    """The number of runs that passed."""
    inconclusive: int
    outages: NotRequired[int]
    errors: int
    confidence: float
    bound: float | None
    """The upper bound on the share of violating runs. Null if the runs support none."""
    operations: int
    seconds: float
    shown: ViolationDocument | None
    """The violation that decided the case."""
    known: list[KnownViolation]
    example_run: NotRequired[str]
    """The path of a saved run that has the verdict of the case, and no violation of its claim."""
    crash_points: NotRequired[CrashPoints]
    test_faults: NotRequired[list[str]]
    """The kinds of fault that the tests themselves have applied."""
    tried: NotRequired[list[str]]
    """The search's schedules with a run that passed. The others are `untried`."""
    untried: NotRequired[list[str]]
    severity: NotRequired[dict[str, float]]
    """How bad the violations are, if some are accepted or new."""
    follow_up: NotRequired[FollowUp]
    """Present if the run of a new failure was saved."""
    unclaimed: NotRequired[list[ViolationDocument]]
    """Violations of default claims that the case does not expect, such as crashes."""
    tests: NotRequired[list[ReportedTest]]
    tolerated: NotRequired[bool]
    """Present if the case is inconclusive, and `--inconclusive warn` applies."""


class EntryDocument(TypedDict):
    """What the gate has found out about an entry of the baseline."""

    claim: str
    anomaly: str
    state: EntryState
    why: str
    file: str
    line: int
    subject: NotRequired[str]
    cause: NotRequired[str]
    warning: NotRequired[str]
    """Present if the entry has accepted a violation, but lacks its message or its rate."""


class Objection(TypedDict):
    """A reason against a pass that belongs to no case."""

    name: str
    verdict: VerdictName
    why: str
    file: str
    line: int


class EarlierFailure(TypedDict):
    """What the gate has found out about a failure that another gate `found` on the given date."""

    case: str
    anomaly: str
    found: str
    seed: int
    state: Literal["recurred", "accepted", "changed", "gone", "unseen"]
    why: str
    file: NotRequired[str]
    """Where the failure is stored, if it is unseen and later gates will try it again."""
    id: NotRequired[str]
    """Present with `file`. The gate forgets the failure if its claim lists this ID under `forget`."""
    name: NotRequired[str]
    """The test, the assertion or the error, if the evidence names one."""


class GateDocument(TypedDict):
    """The result of a gate, which `gate --json` prints and `gates/NAME.json` holds."""

    verdict: VerdictName
    exit_code: int
    file: str
    """The claims file."""
    seconds: Annotated[float, between(0, _NUMBER_MAX)]
    cpu_s: NotRequired[Annotated[float, between(0, _NUMBER_MAX)]]
    """The CPU time of the whole command. Real nodes and Ray's workers do not count."""
    runs: Annotated[int, between(0, _NUMBER_MAX)]
    """A run that several cases share counts once."""
    cases: list[CaseDocument]
    baseline: list[EntryDocument]
    objections: NotRequired[list[Objection]]
    earlier_failures: NotRequired[list[EarlierFailure]]
    never_hit: NotRequired[list[NeverHit]]
    page: NotRequired[str]
    """The path of the gate's page, if it was written."""
