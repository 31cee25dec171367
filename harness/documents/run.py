"""The result of one run: verdict.json, which `run --json` prints, with its finding and its cause."""

from typing import Annotated, Literal, NotRequired, TypedDict

from splitbrain import __version__
from splitbrain.harness.basics.json_types import (
    Json,
    JsonObject,
    VerdictName,
    between,
    checked_by,
    declared_by,
    default,
    matching,
)
from splitbrain.harness.contracts.checker import Anomaly, AnomalyDocument
from splitbrain.harness.history.faults import FaultDocument

# The cause of a violation, and the replays that support it.

Standing = Literal["confirmed", "suspected", "no-fault", "unknown"]


class Trial(TypedDict):
    """A replay with some of the run's faults."""

    faults: list[str]
    """The IDs of the faults that it kept."""
    failed: bool
    """Whether the violation recurred."""
    doubt: NotRequired[str]
    """Why the replay counts neither as a failure nor as a pass, such as `ended in an outage`."""


class FailingShare(TypedDict):
    """How many of some runs showed the failure."""

    failed: int
    runs: int


class Delay(TypedDict):
    """The time that a system took to settle in a replay which waited longer, and then passed."""

    allowed_s: float
    """The time after the last heal for which the failing run has waited."""
    needed_s: float
    """The time after the last heal at which the replay ended."""
    may_hide_failure: NotRequired[bool]
    """Present if only the smallest run passed with that wait, and the recorded run did not."""


class Cause(TypedDict):
    """The faults that a violation is blamed on, and the replays that have tested them."""

    standing: Standing
    """`confirmed` by replays, `no-fault` if the violation needs none, or `unknown`. Only release 0.8.0 `suspected`."""
    faults: list[str]
    """The IDs of the blamed faults. Empty unless the cause is confirmed."""
    trials: list[Trial]
    injected: NotRequired[int]
    """The number of faults that the plan of the recorded run has injected."""
    fewest: NotRequired[list[str]]
    """The IDs of the fewest of them with which a run has failed."""
    rate: NotRequired[FailingShare]
    """The variations of the plan that fails most reliably with those types of fault."""
    without: NotRequired[dict[str, FailingShare]]
    """The variations of that plan without each type of fault."""
    conditions: NotRequired[dict[str, str]]
    """The unusual conditions of the run, such as a slow disk: a description of each by its name."""
    under_only: NotRequired[dict[str, FailingShare]]
    """The variations of the reliable plan under `none` of these conditions, and under only one."""
    kill_suffices: NotRequired[bool]
    """Present if a replay has also failed with kills in place of the power losses."""
    delay: NotRequired[Delay]
    """Present if the system was only late."""


# The finding of a failed run, which every output renders.


class StoryStep(TypedDict):
    """A call from `node` to `peer`, an event on `node`, or a fault, which has neither."""

    time_ns: int
    node: str
    peer: str
    sentence: str
    is_trouble: bool
    """Whether the step is the wrong answer, a fault that replays have confirmed, or its loss of the subject."""


class Finding(TypedDict):
    """One violation: what went wrong, how, and why."""

    claim: str
    extent: str
    """How badly the claim has failed, as in `7 of 20 keys not linearizable`. It may be empty."""
    anomaly: str
    """The type of the violation. Empty if the claim has failed without one."""
    message: str
    """The checker's description of the violation."""
    headline: str
    subject: str
    """The value, ID, test or node that the story follows. Empty if there is no story."""
    time_ns: int
    """When the violation happened, from the start of the run."""
    proof: list[int]
    """The indices of the events that prove the violation."""
    quoted: list[str]
    """The lines of a log that belong to the proof."""
    requests: NotRequired[list[str]]
    """The HTTP requests or SQL statements that belong to the proof."""
    story: list[StoryStep]
    scope: NotRequired[str]
    """Whether the story has everything that the run recorded, or which kinds of event it omits, in words."""
    waits: list[str]
    """The long waits of programs during the violation."""
    refused: NotRequired[str]
    """The calls that the simulator refused before the violation, in words."""
    loss: str
    """How many acknowledged writes the whole run has lost, in words. Empty unless a loss is proven."""
    is_lost: NotRequired[bool]
    """Whether the violation concerns one of those writes, even if its checker calls it a stale read."""
    cause: Cause
    conclusion: str
    """The cause and its standing, in words."""
    tested: str
    """The results of the replays, in words. Empty if there were none."""
    smallest: NotRequired[str]
    """The directory of the smallest failing run, inside that of the recorded run. Campaigns and gates then have the
    finding of that run."""
    next: str
    """The command to run next. Empty if the run is not stored, or if its claim expects the violation."""


FORMAT = 1
"""The format version of a run directory, stored in verdict.json.

Early runs have no version and are still readable. The version increases only if an older reader would misread a
directory. Adding a file or a field does not change the version.
"""


class FamilyCoverageDocument(TypedDict):
    """The numbers of faults of one kind, and of operations during them."""

    applied: int
    skipped: int
    indeterminate: int
    ops: int
    ok_ops: int
    requests: NotRequired[int]
    """The requests of test commands, of which `served` were served."""
    served: NotRequired[int]


class CoverageDocument(TypedDict, total=False):
    """How much a run has tested."""

    complete: bool
    """Whether it suffices for a pass. If not, `why` says what is missing."""
    why: str
    ops: int
    ok_ops: int
    families: dict[str, FamilyCoverageDocument]
    refusals: str
    assumptions: list[str]
    """The guesses without which the run would lack evidence."""
    outage: bool
    """Present if the system did not work again."""
    lacks_only_success_in_faults: bool
    """Present if nothing is missing but an operation that succeeded during the faults."""


class ClaimDocument(TypedDict):
    """The verdict on one claim."""

    id: str
    expect: Json
    """The expectation, as in a claims file."""
    verdict: VerdictName
    why: str
    coverage: CoverageDocument
    anomalies: list[AnomalyDocument]
    """The violations, including those that a negated claim expects."""
    stats: JsonObject
    """The checker's statistics."""


class OperationCounts(TypedDict, total=False):
    """The numbers of client operations by outcome. `info` are indeterminate, and `open` never completed."""

    ops: int
    ok: int
    fail: int
    info: int
    open: int
    latency_ms: dict[str, float | None]
    """`p50`, `p90`, `p99` and `max` of the successful operations."""


class ErrorCount(TypedDict):
    f: str
    type: str
    error: str
    count: int
    example: int
    """The index of an event with this error."""


class CrashDocument(TypedDict):
    """A crash that no fault caused."""

    node: str
    found_s: float
    up_s: float | None
    """Null if the node stayed down."""


class QuotaDocument(TypedDict):
    """The quota that ended the run."""

    name: str
    node: str


class StopDocument(TypedDict):
    """The violation that ended the load early."""

    claim: str
    key: Json
    message: str
    event: int
    unconfirmed: NotRequired[bool]
    """Whether the load ended for a suspected violation that the final check did not confirm."""


class SimulationSummary(TypedDict):
    """A simulation of real programs."""

    hash: str
    """Equal for identical runs."""
    virtual_s: float
    calls: int
    unsupported: dict[str, int]
    """The system calls that could not be simulated."""
    chance: dict[str, int]
    """The sources of nondeterminism."""
    refused: NotRequired[dict[str, list[str]]]
    """The features that the simulator refused to each program."""
    machine: NotRequired[list[str]]
    """The reasons why another machine may give another history."""


class RunStats(OperationCounts, total=False):
    """The statistics of a run. A run that recorded nothing has few of them."""

    seconds: float
    ops_per_s: float | None
    calm: OperationCounts
    """The operations that were invoked while no fault can have been active."""
    faults: OperationCounts
    """The operations that were invoked while a fault was certainly active."""
    by_f: dict[str, OperationCounts]
    errors: list[ErrorCount]
    quota: QuotaDocument
    wall_s: float
    stopped: StopDocument
    check_s: float
    crashes: list[CrashDocument]
    simulation: SimulationSummary
    request_kinds: list[JsonObject]
    """For a sweep: `caller`, `callee`, `request`, how often it was `seen`, and its `hits` by behaviour."""
    crash_points: list[JsonObject]
    """For a sweep: `role`, `point`, how often it was `seen`, and its `hits` by kind of fault."""
    warnings: dict[str, str]
    """Likely mistakes in the target's set-up, by their kind."""


Seen = Literal["no", "writers", "yes"]
"""Whether a phenomenon has occurred. `writers` means that it did only in transactions that write."""


SideName = Literal["down", "cut off", "connected"]


class RefusedClientsDocument(TypedDict):
    """The longest time in which the clients of one node of a side asked for writes, and got none acknowledged."""

    side: SideName
    """Whether a fault had stopped the node, had cut it off from the majority, or neither."""
    nodes: list[Annotated[str, matching(r"^[A-Za-z0-9_.-]+$")]]
    """That node, and the others of its side whose clients were refused for at least half of the same time."""
    seconds: Annotated[float, between(0, 1 << 63)]
    is_open: bool
    """Whether it lasted until the end of the load, so that `seconds` is a lower bound."""
    lasts_until_heal: bool


class UnconnectedDocument(TypedDict):
    """The finding that no node of a run contacted another. It changes no verdict."""

    message: str
    remedy: str
    nodes: list[str]
    """The nodes of the system, without those that only run tests or a setup step."""
    are_copies: bool
    """Whether several of them have one role, or serve the same clients. No fault is then blamed, except for a crash."""
    proxies: NotRequired[list[str]]
    """If present, `nodes` are only the copies of a server that these nodes call, and faults are blamed as usual."""


def _known_format(version: Json) -> Json:
    if type(version) is not int or not 0 <= version <= FORMAT:
        raise ValueError(
            f"splitbrain {__version__} reads runs up to format {FORMAT}: "
            "use the version that recorded this run, or a newer one"
        )
    return version


class EarlierStats(TypedDict, total=False):
    """The statistics that the history cannot tell: how long a run took, and why it was shorter than planned."""

    wall_s: float
    quota: QuotaDocument
    stopped: StopDocument


class EarlierResult(TypedDict, total=False):
    """What `check` keeps of verdict.json. Damage to a field must not turn a failure of the harness into a pass."""

    verdict: Json
    stats: Json
    problem: Json
    finding: Json


class RunDocument(TypedDict):
    """The result of a run."""

    format: Annotated[int, checked_by(_known_format), default(0)]
    verdict: VerdictName
    exit_code: int
    target: str
    workload: str
    cluster: str
    seed: int
    run: str
    """The path of the run folder."""
    claims: list[ClaimDocument]
    faults: list[FaultDocument]
    stats: RunStats
    command: str
    """The command that repeats the run."""
    finding: NotRequired[Finding]
    """The explanation of a failed run. `explain` updates it."""
    unconnected: NotRequired[UnconnectedDocument]
    impact: NotRequired[Annotated[JsonObject, declared_by("impact.measuring.RunImpact")]]
    isolation: NotRequired[Annotated[JsonObject, declared_by("impact.isolation.RunIsolation")]]
    notes: NotRequired[list[str]]
    problem: NotRequired[str]
    """A failure of splitbrain or its environment."""


# Restores the anomalies of a document.


def is_about(finding: Finding, anomaly: Anomaly) -> bool:
    """Returns whether a finding describes this violation."""
    described = finding["anomaly"], finding["message"], finding["proof"]
    return described == (anomaly.type, anomaly.message, list(anomaly.ops))
