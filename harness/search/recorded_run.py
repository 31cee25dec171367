# mypy: disallow-any-explicit
"""A finished run, as a campaign's record stores it. The reader, the writer and the schema follow from `Run`."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated, NamedTuple

from pydantic import AfterValidator, BaseModel, Field, GetPydanticSchema, PlainSerializer, StrictBool, ValidateAs
from pydantic.json_schema import SkipJsonSchema

from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.clusters.programs.configuration import HARNESS
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.campaign_record import (
    ITEMS_MAX,
    Count,
    Items,
    Named,
    Seconds,
    Text,
    always_written,
    safe_text,
)
from splitbrain.harness.history.events import DEFAULT_CLAIMS, EXIT, Property, markers
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.impact.isolation import Reading
from splitbrain.harness.impact.overload import Ratio
from splitbrain.harness.search.experiments import Attempt
from splitbrain.harness.search.situations import Circumstances
from splitbrain.harness.test_output.logs import generalized_failure
from splitbrain.harness.verdicts.coverage import ServerErrors
from splitbrain.harness.verdicts.rule import RunResult, result_of

if TYPE_CHECKING:
    from splitbrain.harness.running.outcome import Outcome

RECORD_FILE = "campaign.jsonl"


# What a run has seen that no claim forbids, or could not simulate. It is read before the run is removed.

_ERROR_CHARS_MAX = 300


class Exits(NamedTuple):
    """The exits of a node with one error, which its restart policy has excused."""

    node: Text
    error: Text
    times: Count

    @property
    def kind(self) -> tuple[str, str]:
        """Equal for exits whose errors differ only in numbers and IDs."""
        return self.node, generalized_failure(self.error)


def excused_exits(outcome: Outcome) -> tuple[Exits, ...]:
    by_kind: dict[tuple[str, str], Exits] = {}
    for marker in markers(outcome.history, EXIT) if outcome.history else ():
        if marker.value.get("expected"):
            error = str(marker.value.get("cause") or f"status {marker.value.get('status')}, without output")
            exits = Exits(str(marker.node), error[:_ERROR_CHARS_MAX], times=0)
            known = by_kind.get(exits.kind, exits)
            by_kind[exits.kind] = known._replace(times=known.times + 1)
    return tuple(by_kind.values())[:ITEMS_MAX]


def refused_features(outcome: Outcome) -> tuple[str, ...]:
    """Returns the features of Linux that the programs requested in vain, without those that runtimes try routinely."""
    by_program = outcome.stats["simulation"]["refused"] if "simulation" in outcome.stats else {}
    of_nodes = (features for program, features in by_program.items() if program != HARNESS)
    return tuple(sorted({feature for features in of_nodes for feature in features}))[:ITEMS_MAX]


def _safe_ratio(stored: tuple[str, str, str, int, int]) -> Ratio:
    ratio = Ratio(*stored)
    return ratio._replace(received=max(ratio.received, 1))


def _safe_property(stored: Property) -> Property:
    kind, message, location = map(safe_text, (stored.kind, stored.message, stored.location))
    return Property(kind, message, location, stored.hit)


_USUAL, _NO_ERRORS = Circumstances(), ServerErrors()
_WITH_DEFAULTS = PlainSerializer(reading.fields_of, return_type=Json)

_Ratio = Annotated[Ratio, ValidateAs(tuple[Text, Text, Text, Count, Count], _safe_ratio)]
_ServerErrors = Annotated[ServerErrors, ValidateAs(tuple[Count, Count, Items[tuple[Text, Count]]], ServerErrors._make)]
_Property = Annotated[Property, AfterValidator(_safe_property), always_written("location", "hit"), _WITH_DEFAULTS]


def _expendable(read: Callable[[Json], Json], *, is_sparse: bool = False) -> GetPydanticSchema:
    """Marks a field that its own model reads, so that damage there does not cost the run."""

    def write(model: BaseModel) -> Json:
        return model.model_dump(mode="json", exclude_defaults=is_sparse)

    stored = Annotated[Json, AfterValidator(read), PlainSerializer(write)]
    return GetPydanticSchema(lambda _, schema_of: schema_of(stored))


@dataclass(frozen=True, slots=True)
class Failure:
    """The first violation of one claim in a run.

    A claim with several subjects, such as assertions, has one failure per `subject`, and one per `cause` if the
    evidence shows causes (`harness.test_output.logs`).

    `fingerprint` is equal in all runs that show the same failure.
    """

    claim: Text
    anomaly: Text
    message: Text
    fingerprint: Text
    subject: Text = ""
    cause: Text = ""

    def matches(self, anomaly: Anomaly) -> bool:
        """Returns whether an anomaly of any run shows this failure."""
        return KnownFailure.named(self.claim, self.anomaly, self.subject, self.cause).matches(anomaly)


@dataclass(frozen=True, slots=True)
class Run:
    """A finished run. The record omits the fields that have their defaults, except for `cpu_s`."""

    seed: Count
    target: Text
    workload: Text
    nemeses: Items[Text]
    applied: Items[Text]
    """The families of the faults that took effect."""
    nodes: Count
    verdict: Verdict
    claims: Named[Verdict]
    limits: Named[StrictBool]
    """Whether each known limit occurred."""
    failures: Items[Annotated[Failure, _WITH_DEFAULTS]]
    problem: Text
    folder: Text
    """Relative to the runs directory, or empty if the run was not saved."""
    command: Text
    ops: Count
    wall_s: Seconds
    at_s: Seconds
    """The time at which the run ended, in Unix seconds."""
    call: Annotated[int, SkipJsonSchema(), Field(exclude=True)] = 0
    """The number of the command's invocation, from 0. It follows from the run's position in the record."""
    properties: Items[_Property] = ()
    """The target's assertions and test commands about which this run showed something new."""
    excused: Items[Text] = ()
    """The claims that passed only because indeterminate operations may explain missing data."""
    cpu_s: Seconds = 0.0
    """The CPU time of the run."""
    logged: Named[Text] = field(default_factory=dict)
    """The errors in the nodes' logs."""
    is_measuring: StrictBool = False
    """Such a run uses up no seed. Unless it searches too, it counts only with a violation or an error."""
    doubt: Text = ""
    """The reason why the run is inconclusive, if it is."""
    is_outage: StrictBool = False
    """Whether a claim is inconclusive because the system never worked again."""
    schedule: Text = ""
    """The name of the schedule from which the plan was made, if any."""
    calls: Count = 0
    """The system calls that the simulator forwarded for real programs. Unlike `cpu_s`, this cost repeats exactly."""
    attempt: Annotated[Attempt | None, _expendable(Attempt.from_json, is_sparse=True)] = None
    """The experiments of the run."""
    ratios: Items[_Ratio] = ()
    """The requests between roles, from which the amplification is computed."""
    isolation: Annotated[Reading | None, _expendable(Reading.from_json)] = None
    """What the run showed about a transactional database."""
    impact: Annotated[Impact | None, _expendable(Impact.from_json)] = None
    """What the faults of the run cost, whatever is claimed."""
    situation: Text = ""
    """The run's row in the table of situations, if it has one."""
    is_controlled: StrictBool = False
    """Whether the run measured its situation with one fault of the usual length, under the usual conditions."""
    is_down_at_heal: StrictBool = False
    """Whether writes had not resumed when that fault ended."""
    circumstances: Annotated[Circumstances, _expendable(Circumstances.from_json, is_sparse=True)] = _USUAL
    remark: Text = ""
    """The error or the outage with which a run that no claim covers has ended."""
    ideal: Verdict | None = None
    """The verdict on the expectations that the run checked beyond the claims, if it had any."""
    surprises: Items[Annotated[Failure, _WITH_DEFAULTS]] = ()
    """The violations that no claim forbids."""
    reach: Named[Text] = field(default_factory=dict)
    """The fault families that restarted `all nodes at once`, or only `a minority`, in a run that came to harm."""
    has_own_faults: StrictBool = False
    """Whether the target's tests have injected a fault themselves."""
    has_missed_load: StrictBool = False
    """Whether a fault came too late for the load, met none of it, or killed the test command that is the load.

    An operator command that never succeeded beside a sweep has not met the load either.
    """
    exits: Items[Exits] = ()
    """The exits that a restart policy has excused."""
    refused: Items[Text] = ()
    """The features of Linux that the simulator has refused to the programs."""
    server_errors: _ServerErrors = _NO_ERRORS
    """The errors that running servers returned outside the faults."""
    is_unconnected: StrictBool = False
    """Whether the run had several nodes, and none of them contacted another."""
    traits: Items[Text] = ()
    """What the load had beyond small writes: `large values` and `deletions`."""

    @property
    def searches(self) -> bool:
        """Whether the run was meant to check claims, as are those with a seed, and most of a target's first runs."""
        return not self.is_measuring or bool(self.attempt and self.attempt.claims)

    @property
    def is_evidence(self) -> bool:
        """Whether the run bears on the verdict. A first run was planned blindly, so its doubts are not the system's."""
        if not self.is_measuring or self.verdict in (Verdict.FAIL, Verdict.ERROR):
            return True
        return self.searches and (self.verdict is Verdict.PASS or self.is_outage)

    @property
    def is_decided(self) -> bool:
        """Whether a claim was judged. A default claim alone is too little: it may hold if nothing is served."""
        passed = (claim for claim, verdict in self.verdicts.items() if verdict is Verdict.PASS)
        return self.verdict in (Verdict.PASS, Verdict.FAIL) or any(claim not in DEFAULT_CLAIMS for claim in passed)

    @property
    def is_unexplained_outage(self) -> bool:
        """Whether the system never worked again, although no claim is known to be violated."""
        return self.is_evidence and self.is_outage and self.verdict is Verdict.INCONCLUSIVE

    @property
    def is_in_vain(self) -> bool:
        """Whether the run decided nothing because one of its faults had no effect. That says nothing of the system."""
        lacks_fault = not set(self.nemeses) <= set(self.applied) or bool(self.attempt and self.attempt.lacks_failover)
        return (lacks_fault or self.has_missed_load) and self.verdict is Verdict.INCONCLUSIVE and not self.is_outage

    @property
    def is_broken(self) -> bool:
        """Whether the harness or a checker failed. Such a run shows violations, but is no evidence for a claim."""
        return bool(self.problem) or self.verdict is Verdict.ERROR

    @property
    def verdicts(self) -> dict[str, Verdict]:
        """The verdicts that count for the campaign. In a broken run, each claim that was not violated has an error."""
        return {claim: self.result_for(verdict).verdict for claim, verdict in self.claims.items()}

    def result_for(self, checked: Verdict) -> RunResult:
        """Returns what the run showed about a claim whose own verdict is `checked`."""
        claim = RunResult(checked, is_outage=self.is_outage and checked is Verdict.INCONCLUSIVE)
        return result_of([claim, RunResult(self.verdict)], self.problem, about=[claim])

    def to_json(self) -> JsonObject:
        return {**reading.fields_of(self, exclude_defaults=True), "cpu_s": self.cpu_s}

    @classmethod
    def from_json(cls, entry: JsonObject, call: int) -> Run | None:
        """Parses the output of `to_json`. Returns None for invalid input."""
        return reading.instance(cls, {**entry, "call": call})


def without_repeats(runs: Sequence[Run]) -> list[Run]:
    """Leaves out the passing first runs that a later invocation has made again. Equal runs add no evidence."""
    latest = {_first_run_key(run): run.call for run in runs if run.is_measuring and run.searches}
    return [
        run
        for run in runs
        if not (run.is_measuring and run.verdict is Verdict.PASS and latest.get(_first_run_key(run), 0) > run.call)
    ]


def _first_run_key(run: Run) -> tuple[object, ...]:
    return run.target, run.schedule, run.workload, run.nemeses, run.seed
