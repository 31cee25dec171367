"""The output of `campaign --json` and `findings --json`."""

from typing import Annotated, Literal, NotRequired, TypedDict

from splitbrain.harness.basics.json_types import JsonObject, VerdictName, declared_by
from splitbrain.harness.documents.commands import VerifyDocument
from splitbrain.harness.documents.comparison import HighestLoads
from splitbrain.harness.documents.run import Finding, RefusedClientsDocument, Seen


class NeverHit(TypedDict):
    """An assertion or a test command that no run has hit."""

    target: str
    kind: str
    message: str
    location: str


# What a campaign has tried of one target: `experiments` of `campaign --json`.


class PlaceDocument(TypedDict):
    """The part of a system that a fault disturbs."""

    kind: str
    role: str
    callee: str
    name: str


class ExperimentDocument(TypedDict):
    """One claim under one fault at one place. `passed` and `failed` count runs."""

    workload: str
    claim: str
    family: str
    variant: str
    place: PlaceDocument
    state: Literal["failed", "tried", "untried"]
    passed: int
    failed: int
    why: str
    """The reason why it is untried."""
    failures: list[str]
    """Fingerprints."""


class CrashPoint(TypedDict):
    role: str
    point: str
    fault: NotRequired[str]
    outcome: NotRequired[str]
    text: str


class CrashPoints(TypedDict):
    """The outcomes at crash points: how many are known, and how many were tried."""

    total: int
    tried: int
    has_first_start: NotRequired[bool]
    has_compaction: NotRequired[bool]
    """Whether a node was seen to remove, replace or truncate a file while it served."""
    untried: list[CrashPoint]


class GapDocument(TypedDict):
    """Each of `claims` is untried under each of `faults`, at each of `places`. An empty list stands for all."""

    kind: str
    """A `combination` names nothing: its faults, claims and places were each tried, but not together."""
    claims: list[str]
    faults: list[str]
    places: list[str]
    experiments: int
    measured: NotRequired[list[str]]
    """Those of `faults` that the table of situations has had. Its runs try no experiment."""


class ImpossibleFault(TypedDict):
    family: str
    why: str
    schedules: list[str]
    """The schedules that cannot use it. Empty if it cannot be used at all."""


class AccountDocument(TypedDict):
    """The experiments of a target. Those that `failed` are among the `tried`."""

    total: int
    tried: int
    failed: int
    untried: int
    why_untried: dict[str, int]
    unaccounted_runs: int
    """The runs that did not record their experiments, and are not counted."""
    crash_points: CrashPoints | None
    """Null if no sweep has seen a point."""
    untried_traits: NotRequired[list[str]]
    """What the clients could send, but no run has had: `large values` and `deletions`."""
    gaps: list[GapDocument]
    impossible: list[ImpossibleFault]
    each: list[ExperimentDocument]


# The isolation table of a database: `isolation` of `campaign --json`.


class ProvingRun(TypedDict):
    seed: int
    run: str
    """The path of the run, or empty if it was not saved."""


class Refutation(ProvingRun):
    """The next stronger model, and the anomaly that refutes it."""

    model: str
    anomaly: str


class ModelCell(TypedDict):
    """The strongest model that is not refuted, and the runs that tested it."""

    is_tested: bool
    model: str | None
    """Null if it is not tested, or if all are refuted."""
    refutation: Refutation | None
    runs: int
    transactions: int
    faults: list[str]
    seeds: list[int]
    example: ProvingRun | None


class AnomalyCount(ProvingRun):
    type: str
    count: int
    runs: int
    needs_faults: bool


class LostWrites(ProvingRun):
    count: int
    runs: int
    faults: list[str]


class PhenomenonCell(ProvingRun):
    """Whether a phenomenon of Hermitage has occurred, and the number of runs with that result."""

    seen: Seen
    runs: int


class IsolationRow(TypedDict):
    """A database at the level that its clients requested."""

    target: str
    requested: str
    without_faults: ModelCell
    with_faults: ModelCell
    anomalies: list[AnomalyCount] | None
    """Null if not tested."""
    lost_writes: LostWrites | None
    """Null if not measured."""
    phenomena: NotRequired[dict[str, PhenomenonCell]]
    """Only those that were tested."""


# The table of what each fault costs: `situations` of `campaign --json`.


class FailoverCell(ProvingRun):
    """The failovers of all runs together. `run` is the one with the most."""

    count: int


class OutageCell(ProvingRun):
    """The longest outage of writes, among the runs that had nothing but this situation's fault, once."""

    seconds: float
    is_lower_bound: bool
    lasts_until_heal: bool
    """Whether writes resumed only after the fault, so that the figure merely says how long that was held."""
    share: NotRequired[float]
    """The share of the keys that the outage affected, if other keys were served meanwhile."""


class RefusalCell(ProvingRun):
    """Whose writes were refused in the worst run that had nothing but this situation's fault, once."""

    sides: list[RefusedClientsDocument]


class LossCell(ProvingRun):
    """The acknowledged writes that were lost in the worst run with a single fault, or else in the worst of all."""

    count: int
    acknowledged: int
    is_lower_bound: bool
    duration_s: NotRequired[float]
    """The longest time for which that run acknowledged writes that it lost around one fault."""
    is_violation: bool
    """Whether a run of the row that lost writes has violated a claim."""


class StrongestModelCell(ProvingRun):
    """The strongest model that a run has tested, and that none has refuted. `run` refutes the next one, if any."""

    model: str | None
    """Null if each model is refuted or undecided."""
    refuted: str | None
    """The weakest model that is refuted."""
    is_undecided: bool
    """Whether a stronger model than `model` was checked without a result."""


class AgreementCell(ProvingRun):
    """Whether the replicas agreed at the end of every run that compared them."""

    agreed: bool
    rival_primaries: NotRequired[list[str]]
    """The nodes that all still acted as the primary at the end of `run`. `agreed` is then false."""


class Remark(ProvingRun):
    """Something else that happened under a fault which no claim covers, such as a node that did not start again."""

    text: str


class SituationRow(TypedDict):
    """What one situation costs a target. A cell is null if no run has measured it."""

    target: str
    situation: str
    label: NotRequired[str]
    """The row's name, which says what was hit, such as "1 of 3 primaries killed"."""
    notes: NotRequired[list[str]]
    """What else a reader of the figures must know about the fault, such as that no failover came."""
    workload: str
    """The workload of the situation's own runs, to which `model` refers."""
    runs: int
    """The runs in which the situation occurred, or 0 if it is not tested."""
    combined_runs: NotRequired[int]
    """The runs that had its fault together with others. They count for the row `other`."""
    obstacle: str
    """The reason why the campaign cannot bring the situation about, or why its attempts had no effect."""
    faults: list[str]
    failovers: FailoverCell | None
    outage: OutageCell | None
    refused_clients: NotRequired[RefusalCell | None]
    lost_writes: LossCell | None
    model: StrongestModelCell | None
    replicas: AgreementCell | None
    remarks: list[Remark]


class ClaimName(TypedDict):
    target: str
    workload: str
    claim: str


class Symptom(TypedDict):
    """One way in which a failure showed. `message`, `seed` and `run` are those of its best run."""

    fingerprint: str
    claim: str
    workload: str
    anomaly: str
    message: str
    times: int
    """How often it occurred in the record."""
    here: int
    """How often it occurred in this call."""
    new: bool
    """Whether it has a symptom that was first seen in this call."""
    seed: int
    run: str
    """Relative to the runs directory, or empty if no run was saved."""


FailureState = Literal["open", "of-earlier-build", "passed-since"]


class CampaignFailure(Symptom):
    """A distinct failure."""

    target: str
    subject: str
    cause: str
    needs: list[str]
    """The kinds of fault that all its runs have."""
    first_seed: int
    last_at_s: float
    """The Unix time of its last occurrence."""
    nemeses: list[str]
    applied: NotRequired[list[str]]
    """The types of fault of `nemeses` that took effect."""
    state: NotRequired[FailureState]
    """`passed-since` if its plan has passed since it last occurred. Otherwise `open` if the current build has shown
    it, and `of-earlier-build` if the system has changed since."""
    open_under: NotRequired[list[str]]
    """If it is open, the types of fault that took effect in the runs in which the current build has shown it."""
    command: str
    """The command that repeats it."""
    first_run: str
    runs: list[str]
    """Saved runs, the latest first."""
    also: list[Symptom]
    evidence: NotRequired[list[str]]
    """The lines that the best run quotes."""
    story: NotRequired[list[str]]
    """The lines of `finding` below its headline."""
    finding: NotRequired[Finding]
    """The explanation of the failure in its best run."""


class CampaignClaim(TypedDict):
    """The runs of one claim since its target last changed."""

    target: str
    claim: str
    runs: int
    clean: int
    """The runs that passed. Of these, the `excused` could hide a loss, and add no confidence."""
    excused: int
    violated: int
    unanswered: int
    """The runs that were inconclusive or ended in an error."""
    errors: int
    here: int
    """The runs of this call."""
    verdict: VerdictName | None
    """The verdict of this call, or null if it did not test the claim."""
    bound: float | None
    """The upper bound on the share of violating runs, or null after a violation."""
    sure: str
    """The bound as a sentence."""


class KnownLimit(TypedDict):
    """A negated claim, and how many runs showed its anomaly."""

    target: str
    claim: str
    runs: int
    shown: int


class UndecidedRun(TypedDict):
    target: str
    seed: int
    why: str
    run: str


class MissingFault(TypedDict):
    target: str
    family: str
    why: str
    is_possible: NotRequired[bool]
    """Present in `untried` if a longer campaign may try it."""


class EssentialDocument(TypedDict):
    """One item of the work that a pass needs."""

    text: str
    """The item in words, without its role."""
    family: str
    """Its fault, or empty if it has none."""
    role: str
    """The role that the fault must affect, or empty for any."""
    claim: NotRequired[str]
    """The claim that the run must judge, if the item is about one."""
    target: NotRequired[str]
    """Present if the item follows from the command, and not from what the system was seen to do."""
    is_done: bool
    obstacle: str
    """The reason why the call has given up on it. Empty if it is done, or if a limit has ended the call first."""


class FaultRuns(TypedDict):
    """The runs that had a fault, and those in which it took effect."""

    runs: int
    applied: int


class CampaignCoverage(TypedDict):
    """The numbers of runs by workload, by fault family and by number of nodes."""

    workloads: dict[str, int]
    faults: dict[str, FaultRuns]
    nodes: dict[str, int]
    mixes: int
    """The distinct combinations of a target, a workload and faults."""


class LogNote(TypedDict):
    """An error that was logged only under faults."""

    target: str
    line: str
    runs: int
    failed: int
    first_seed: int
    nemeses: list[str]


class ExcusedExits(TypedDict):
    """The exits of a node with one error, which its restart policy has excused."""

    target: str
    node: str
    error: str
    exits: int
    runs: int
    first_seed: int


class QuotedError(TypedDict):
    """An example of the errors that differ only in their numbers."""

    error: str
    times: int


class ServerErrorsItem(TypedDict):
    """The errors that a target's running servers returned outside the faults, in the runs that passed."""

    target: str
    errors: int
    requests: int
    commonest: list[QuotedError]


class RefusedFeatures(TypedDict):
    """The features of Linux that a target's programs requested, and that the simulator lacks."""

    target: str
    features: list[str]


class BuildChange(TypedDict):
    """The latest change of a target's files or settings. Only the runs from `call` on are evidence."""

    target: str
    call: int
    what: str


class OverloadResult(ClaimName, HighestLoads):
    """A tipping point. Loads are in requests a second, and null if none was seen to qualify."""

    capacity: dict[str, float]


class OverloadSummary(OverloadResult):
    """A tipping point, with a sentence. Loads are in requests a second, and null if none was seen to qualify."""

    text: str


class Amplification(TypedDict):
    """How much a caller multiplied its requests under a fault."""

    target: str
    caller: str
    callee: str
    seed: int
    factor: float
    is_clear: bool
    """Whether it is beyond chance."""
    text: str


class RunCounts(TypedDict):
    runs: int
    verdicts: dict[VerdictName, int]


class MeasuringCounts(RunCounts):
    """The measuring runs of this call."""

    unrecorded: NotRequired[int]
    """Further ones that are not in the record."""


class TotalCounts(RunCounts):
    """The runs of the whole record."""

    calls: int
    measuring: NotRequired[int]
    """The runs that measured the system, which `runs` leaves out. Most of them search too."""
    of_build: NotRequired[int]
    """The runs of both kinds since their target last changed. The coverage and the tables rest on these."""


class Surprise(TypedDict):
    """A violation that no claim forbids. Its run is a saved one with the fewest faults."""

    target: str
    workload: str
    seen: str
    anomalies: list[str]
    when: str
    applied: list[str]
    """The fault families that took effect."""
    promise: str
    """What the vendor says about it. It may be empty, as may `remedy` and `source`."""
    remedy: str
    """The setting that avoids it."""
    source: str
    times: int
    seed: int
    run: str
    command: str


class UnseenExcuse(TypedDict):
    """A weakened promise whose violation no run has shown. `runs` have tested it."""

    promise: str
    remedy: str
    runs: int


class Unexplored(TypedDict):
    """Where a database may have further surprises."""

    target: str
    excuses: list[UnseenExcuse]
    long_runs: int
    """The number of long runs without faults that were judged."""
    faults: list[str]
    """The fault families under which no run has checked any ideal, although the claims omit some."""
    workloads: list[str]
    """The workloads whose ideals no run has checked, and no claim states even without a fault."""


class CampaignDocument(RunCounts):
    """The result of a campaign. The verdict, the costs and `runs` cover one call: this invocation of the command."""

    format: int
    name: str
    verdict: VerdictName
    exit_code: int
    call: int
    """The number of this call, from 0."""
    seconds: float
    cpu_s: float
    torn: int
    """The number of unreadable lines in the record."""
    measuring: MeasuringCounts
    skipped: int
    """Always 0."""
    total: TotalCounts
    failures: list[CampaignFailure]
    claims: list[CampaignClaim]
    missing: NotRequired[list[EssentialDocument]]
    """The items of the checklist that are not done. They prevent a pass."""
    unchecked: list[ClaimName]
    """Of those, the claims that no run has judged."""
    uninjected: list[MissingFault]
    """Of those, the faults of `--nemesis`."""
    undisturbed: list[str]
    """Of those, the targets on which no fault has taken effect."""
    unproven: list[UndecidedRun]
    """The inconclusive runs that prevent a pass."""
    limits: list[KnownLimit]
    problems: list[UndecidedRun]
    """The errors of splitbrain in this call."""
    coverage: CampaignCoverage
    experiments: dict[str, AccountDocument]
    """By target, as is `profiles`."""
    untried: list[MissingFault]
    """The fault families that no run has tried."""
    never_hit: list[NeverHit]
    log_notes: list[LogNote]
    excused_exits: NotRequired[list[ExcusedExits]]
    """Those of the current build, as are `refused_features` and `server_errors`."""
    refused_features: NotRequired[list[RefusedFeatures]]
    server_errors: NotRequired[list[ServerErrorsItem]]
    overload: list[OverloadSummary]
    amplification: list[Amplification]
    isolation: list[IsolationRow]
    situations: list[SituationRow]
    surprises: NotRequired[list[Surprise]]
    """Those of the current build. They fail the campaign only with `--strict`."""
    unexplored: NotRequired[list[Unexplored]]
    profiles: NotRequired[dict[str, Annotated[JsonObject, declared_by("search.profile.StoredProfile")]]]
    essentials: NotRequired[list[EssentialDocument]]
    """Present for `splitbrain test`. One that is not done prevents a pass."""
    fixes: NotRequired[list[VerifyDocument]]
    """The tests of the earlier failures with which `splitbrain test` has begun, if it had any."""
    changes: NotRequired[list[BuildChange]]
    """Present if a target has changed. Only `failures`, `log_notes` and `total` then include its earlier runs."""
    mistake: NotRequired[UndecidedRun]
    """The run that has ended the call, because it showed a mistake in the target file."""
    stopped: NotRequired[bool]
    """Present if an interrupt or an error ended the call early."""
    page: NotRequired[str | None]
    """The path of the campaign page, or null if it could not be written."""
    claims_file: NotRequired[str]
    """The path of the claims file with what held, if anything did."""
    claims_variables: NotRequired[list[str]]
    """The variables that stand for passwords in the claims file, if it has any. Its gate needs them."""


class FindingDocument(ClaimName):
    """A distinct failure. Either `run` and `report` are paths, or `problem` says why there is no report."""

    fingerprint: str
    anomaly: str
    subject: str
    cause: str
    run: str | None
    report: str | None
    problem: str | None


class FindingsDocument(TypedDict):
    """The reports on the failures of a campaign."""

    name: str
    findings: list[FindingDocument]
    isolation: str | None
    """The path of the isolation table, if the campaign has one."""
    exit_code: int
