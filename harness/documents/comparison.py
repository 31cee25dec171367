"""The result of a comparison, which `compare --json` prints.

The figures are computed in parts, and each release has added some, so their types require no field.
"""

from collections.abc import Mapping
from typing import Annotated, Literal, NotRequired, TypedDict

from splitbrain.harness.basics.json_types import JsonObject, VerdictName, declared_by
from splitbrain.harness.documents.run import RefusedClientsDocument

FindingName = Literal["consistent", "consistent_in_plan", "available"]
StanceName = Literal["CP", "AP", "neither", "outage", "not tested"]


class Share(TypedDict):
    """The requests of one kind, and the share that was served."""

    asked: int
    served: int
    share: float


class Served(TypedDict):
    """The requests of one period, in all and by operation."""

    asked: int
    served: int
    share: float | None
    by_f: dict[str, Share]


class Percentiles(TypedDict):
    p50: float
    p99: float


class RegionFigures(TypedDict):
    """What the clients of one region saw. `calm` and the latencies refer to the time without faults."""

    nodes: list[str]
    round_trip_ms: dict[str, float]
    latency_ms: dict[str, Percentiles]
    calm: Served
    during_faults: Served
    cut_off: Served


class StaleReads(TypedDict):
    """The reads of the load, without the final ones."""

    reads: int
    stale: int
    share: float | None


class RefusalCounts(TypedDict):
    asked: int
    refused: int
    unanswered: int


class ModelViolation(TypedDict):
    """A counterexample to a model or an invariant. That of a target also names its run."""

    model: str
    type: str
    message: str
    seed: NotRequired[int]
    is_extra: NotRequired[bool]


class InvariantResult(TypedDict):
    verdict: VerdictName
    why: str


class RuleDocument(TypedDict):
    """What "consistent" means under the workload."""

    name: NotRequired[str]
    words: str
    is_invariant: bool
    hides_losses: bool
    """Whether a store that drops every write would keep it."""


class FindingDocument(TypedDict):
    """What the runs showed about one property. `why` describes the violation, or the evidence that is missing."""

    status: Literal["refuted", "tested", "untested"]
    why: str


class Harm(TypedDict, total=False):
    staleness_ms: float | None
    """The age of the stalest read."""
    lost_writes: float | None
    """The number of acknowledged writes that were lost."""
    loss_duration_s: float | None
    """The longest time for which a run acknowledged writes that it lost around one fault."""
    acknowledged_writes: float | None
    """The number of writes that were acknowledged in the same runs."""
    figures: dict[str, float | None]
    """The workload's own counts, such as "units oversold"."""
    totals: dict[str, float]
    """The number of which each of the `figures` is a part, such as the units sold, if its checker names one."""
    unmeasured: dict[str, str]
    """The reason why a figure is null, by its path."""
    lower_bounds: dict[str, str]
    """The reason why a figure may be too low, by its path."""


class Damage(Harm):
    """The damage in one run."""

    conditions: str
    is_partitioned: bool


class Lane(TypedDict):
    """The requests of one side that had one outcome, `among` all requests of that side."""

    count: int
    among: int
    is_exact: bool
    marks: list[int]
    """When they were sent, as positions from 0 to the picture's `width`."""


class PictureSide(TypedDict):
    nodes: list[str]
    is_cut_off: bool
    lanes: dict[str, Lane]


class Picture(TypedDict):
    """What the clients on each side saw before, during and after a run's first cut."""

    width: int
    cut: list[int]
    """The positions at which the cut began and ended."""
    cut_s: float
    sides: list[PictureSide]


class RunFigures(Harm, total=False):
    """Everything that is measured in one run."""

    seed: int
    run: str
    """The path of the run folder."""
    workload: str
    experiment: str
    """The faults in words, such as `Hyderabad cut off`."""
    problem: str | None
    """A failure of splitbrain or its environment."""
    verdict: VerdictName
    """The verdict on the target's own claims."""
    is_outage: bool
    """Whether the verdict is inconclusive because the system did not work again."""
    faults: list[str]
    """The kinds of fault that took effect."""
    unconfirmed_faults: int
    """The number of faults that are left out, because their effect is unknown."""
    is_partitioned: bool
    cut_off: list[str]
    """The nodes that a confirmed partition separated from the majority."""
    primaries: list[str] | None
    """The primaries when the first cut began. Null if the target reports none."""
    cuts_each_node: bool
    """Whether this one run cut off each side in turn."""
    situation: str
    """The situation of a campaign whose fault an extra run had. Only earlier releases wrote it."""
    gap: str | None
    """The reason why the run could only refute the rule, and not confirm it."""
    unrestarted: dict[str, list[str]]
    """For each kind of fault that restarts nodes, the nodes that it did not hit after the first acknowledged writes."""
    models: dict[str, VerdictName] | None
    """Null if nothing was recorded."""
    doubts: dict[str, str]
    """The reason for each model that is inconclusive."""
    anomalies: dict[str, str]
    """The type of anomaly that refuted each model."""
    strongest_model: str | None
    """The strongest model that is neither refuted nor undecided, among those that the workload can check."""
    undecided: str | None
    """The reason why a model above the strongest is undecided."""
    isolation: Annotated[JsonObject, declared_by("impact.isolation.NamedReading")] | None
    violation: ModelViolation | None
    invariant: InvariantResult | None
    converged: bool | None
    """Whether all nodes agreed at the end."""
    stranded_keys: int
    """The keys of which the majority served no write during a cut, although it served others."""
    awaits_failover: bool
    """Whether a cut lasted until another node had taken over, or until the time to recover was over."""
    may_have_diverged: bool
    """Whether the final reads differed, under a workload that cannot check convergence."""
    writes_became_visible: bool | None
    """False if reads never changed, although writes were acknowledged."""
    stale_reads: StaleReads | None
    convergence_s: float | None
    """The longest time from a heal until reads stopped missing earlier data."""
    failovers: float | None
    """The number of times that another node took over as the primary."""
    outage: str
    """The service that never worked, or did not work again."""
    outage_s: float | None
    """The longest time in which writes were requested, and none was acknowledged and kept."""
    recovery_s: float | None
    """The longest time from a heal until every node responded."""
    refused_clients: list[RefusedClientsDocument] | None
    """The longest refusal of writes on each side that had one."""
    requests: int
    """The number of requests of the load."""
    refusals: dict[str, RefusalCounts]
    """The requests of the load, by an application's nouns such as "orders", or else as "reads" and "writes"."""
    served_writes: int
    """The number of writes that were acknowledged, at any time."""
    served: dict[str, Served]
    """The requests without faults (`calm`), and `during_faults`."""
    sides: dict[str, dict[str, Share]]
    """The requests on the `majority` and `minority` sides of partitions, by kind."""
    availability: dict[str, float | None]
    """The share that was served of the requests which were `asked` on each side."""
    asked: dict[str, int | None]
    availability_by_f: dict[str, dict[str, float]]
    latency_ms: dict[str, dict[str, float | None]]
    """`p50` and `p99` without faults (`calm`), and during `faults`."""
    latency_ms_by_f: dict[str, Percentiles]
    """The latencies without faults."""
    regions: dict[str, RegionFigures]
    picture: Picture | None
    """Null if no client was cut off. The entries of a target's lists of runs lack it, and the following fields."""
    target: str
    options: JsonObject
    """The target's options, with its secrets masked."""
    has_claims: bool
    rule: RuleDocument
    nouns: dict[str, str]
    """An application's names for its kinds of request."""
    is_single_server: bool
    """Whether the system has only one node, which no fault cut off from its clients."""
    limits: list[str]
    """What a reader must know about the latencies."""


class HighestLoads(TypedDict):
    """The highest loads that were `served` and `recovered` from, and the lowest that a `trigger` has `tipped`."""

    served: float | None
    is_saturated: bool
    recovered: float | None
    tipped: float | None
    trigger: str
    gap: str
    slowest: str


class TargetFigures(RunFigures, total=False):
    """The findings about a target under one workload, which rest on all its runs, and the figures of one `run`.

    That is the first of the plan's `runs`, unless another did more harm. What is measured without faults comes from the
    control run of the same seed.
    """

    stance: StanceName
    """The target's choice under partition."""
    consistent: FindingDocument
    """Whether the rule held in every run, and one of them cut off the primary."""
    consistent_in_plan: FindingDocument
    """Whether the rule held under the plan's own faults. Unlike `consistent`, it needs no partition."""
    available: FindingDocument
    obstacle: str
    """The reason why the target's nodes cannot be cut off from each other, if there is one."""
    model_results: dict[str, FindingDocument]
    model_workload: str
    """The workload that tested the strongest model."""
    summary: str
    """The refusals and the damage, as a sentence."""
    seeds: list[int]
    seeds_planned: int
    """More than the number of `seeds` if a budget ended the comparison."""
    control_runs: list[RunFigures]
    """For each seed, the same load without faults."""
    runs: list[RunFigures]
    """The runs of the plan: one for each seed and cut, or for each seed if the plan names its faults."""
    extra_runs: list[RunFigures]
    """The runs that tested what the plan left out."""
    spread: JsonObject
    """The same structure as the figures, with the `min` and `max` of the `runs` in place of each number."""
    conditions: dict[str, str]
    """The faults under which each field was measured."""
    extra_run_of: dict[str, int]
    """The index in `extra_runs` for each field that comes from one. Only earlier releases have such fields."""
    damage: list[Damage]
    """One entry for each run that did any."""
    overload: HighestLoads
    overload_runs: dict[str, str]
    """In requests a second. Present if the target has a capacity."""


Targets = Mapping[str, TargetFigures]


class Advice(TypedDict):
    """A need, the finding that it `requires`, the targets that are recommended for it, and what they cost."""

    need: str
    requires: FindingName | None
    targets: list[str]
    preferred: NotRequired[list[str]]
    """The `targets`, except those that turn more clients away than another."""
    answer: str
    costs: list[str]
    priced: NotRequired[list[str]]
    """The targets whose costs are listed. They include those that are not recommended."""


class Example(TypedDict):
    """One workload of a comparison. Targets are named by their labels."""

    workload: str
    rule: str
    """What must stay true under the workload."""
    kept: dict[str, FindingDocument]
    """Whether each target kept the rule."""
    costs: dict[str, list[str]]
    """What each target cost, in words."""
    chosen: list[str]
    """The targets that kept the rule, except those that turn more clients away than another."""
    answer: str
    reason: str
    targets: dict[str, TargetFigures]


class ComparisonDocument(TypedDict):
    """The result of a comparison. Targets are named by their labels."""

    targets: dict[str, TargetFigures]
    """Empty if each target ran several workloads. Each of the `examples` has its own."""
    examples: NotRequired[list[Example]]
    headline: NotRequired[list[str]]
    """The clauses of the sentence with which the page begins."""
    caption: NotRequired[str]
    """The conditions of the runs, in words."""
    labels: NotRequired[dict[str, list[StanceName]]]
    """The distinct stances of each target under the workloads."""
    advice: NotRequired[list[Advice]]
    seed: int
    seeds: NotRequired[list[int]]
    runs: NotRequired[dict[str, list[str]]]
    """The run folders of each target."""
    report: str | None
    """The path of the page, or null if it could not be written."""
