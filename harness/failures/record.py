"""What is stored with a run about its failures: their records, their rates and their explanation."""

import json
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from typing import Annotated, Literal

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import JsonObject, omitted_if_none, required_except
from splitbrain.harness.batch import builds
from splitbrain.harness.batch.attempts import Attempt, Attempts
from splitbrain.harness.batch.evidence import runs_for
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.commands import SMALLEST_RUN
from splitbrain.harness.documents.run import Cause
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.failing_run import BUILD, FailingRunDocument
from splitbrain.harness.plans import migrations
from splitbrain.harness.plans.factories import needed_nodes
from splitbrain.harness.plans.inputs import REVISION
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.stored import plan_to_repeat
from splitbrain.harness.plans.variations import variation
from splitbrain.harness.verdicts.rule import TOO_LITTLE

# How often the variations of a failing plan fail. The rate is stored with the run, so it outlives the old build.

FAILURES_ENOUGH = 12
"""Further failures would narrow the bound on the rate by less than they cost."""

FIRST_VARIATION = 1000
"""Smaller load seeds are no fair sample: shrinking selects among them, and a regression test runs them."""

_VARIATIONS_MAX = 1000

_Variations = Annotated[int, Field(ge=0, le=_VARIATIONS_MAX)]


class FailureRate(BaseModel):
    """The results of the first `tried` variations of a failing plan. An undecided run has neither failed nor passed."""

    format: Literal[1] = 1
    claim: str
    subject: str = ""
    plan: JsonObject
    """It lacks the fields that select the build."""
    revision: int = migrations.UNRECORDED_REVISION
    """The revision of the simulators that measured the rate."""
    tried: _Variations
    failed: _Variations
    passed: _Variations
    shows_without_success_in_faults: bool = False
    """Whether a variation has shown the failure although no operation succeeded during its faults."""

    @classmethod
    def of(cls, failure: KnownFailure, plan: Plan) -> FailureRate:
        fields = plan.model_dump(mode="json", exclude=BUILD)
        return cls(
            claim=failure.claim, subject=failure.subject, plan=fields, revision=REVISION, tried=0, failed=0, passed=0
        )

    @classmethod
    def read(cls, folder: RunFolder, failure: KnownFailure) -> FailureRate | None:
        """Returns the stored rate of a failure, if it was ever seen to recur. Raises `UsageError`."""
        rate = read(folder, failure).rate
        file = folder.path / (FILE if rate else migrations.FORMER_RATE_FILE)
        if not (rate := rate or _stored(FailureRate, file)):
            return None
        try:
            plan = rate.plan_of(plan_to_repeat(folder))
        except ValidationError as problem:
            raise invalid_plan(file, problem) from None
        rate.plan, rate.revision = migrations.todays_rate(rate.plan, rate.revision, plan)
        return rate if rate.failed and (rate.claim, rate.subject) == (failure.claim, failure.subject) else None

    def count(self, attempt: Attempt) -> None:
        """Adds the result of the next variation."""
        self.tried += 1
        self.failed += attempt.shows_failure
        self.passed += attempt.passed
        self.shows_without_success_in_faults |= attempt.shows_failure and attempt.lacks_only_success_in_faults

    def could_have_shown_failure(self, attempt: Attempt) -> bool:
        """Returns whether a run is undecided only because no operation succeeded during its faults, and the failure is
        known to show without one."""
        has_no_other_doubt = TOO_LITTLE in attempt.why and not attempt.is_outage
        return self.shows_without_success_in_faults and attempt.lacks_only_success_in_faults and has_no_other_doubt

    @property
    def runs(self) -> int:
        return self.failed + self.passed

    def runs_to_recur(self, confidence: float) -> int:
        """Returns how many variations show the failure, with about the given probability, if its cause returns."""
        return runs_for(confidence, (self.failed + 1) / (self.runs + 2))

    def plan_of(self, build: Plan) -> Plan:
        """Returns the plan with the target of `build`, and with its number of nodes if the target sets that."""
        nodes = needed_nodes(build.target)
        fields = {**self.plan, **build.model_dump(include=BUILD)} | ({"nodes": nodes} if nodes else {})
        return Plan.model_validate(fields)

    @property
    def next_variation(self) -> int:
        return FIRST_VARIATION + self.tried

    def variations(self, build: Plan) -> Iterator[Plan]:
        """Yields the variations that were not tried yet, with the target of `build`."""
        plan = self.plan_of(build)
        return (variation(plan, number) for number in count(self.next_variation))

    def measure(
        self, folder: RunFolder, pool: Attempts, goes_on: Callable[[], bool], failure: KnownFailure
    ) -> Iterator[Attempt]:
        """Tries more variations while `goes_on` returns true, and yields their results. Stores the rate after each."""
        plans = self.variations(plan_to_repeat(folder))
        untried = zip(range(_VARIATIONS_MAX - self.tried), iter(goes_on, False), plans, strict=False)
        for attempt in pool.of(plan for _, _, plan in untried) if self.failed < FAILURES_ENOUGH else ():
            if builds.changed_since(folder):
                return
            self.count(attempt)
            if self.failed:
                update(folder, failure, rate=self)
            yield attempt
            if self.failed >= FAILURES_ENOUGH or is_futile(self.runs, self.tried):
                return


def is_futile(decided: int, tried: int) -> bool:
    """Returns whether so few runs were decided that more attempts are pointless, as when the build does not start."""
    return tried >= 8 * (decided + 1)


# The record of a failure. A run keeps the records of all its failures in failures.json.

FILE = "failures.json"

_REMEDY = "remove it to measure the failure again"

Stage = Literal["faults", "rate", "cause", "load"]

_Runs = Annotated[int, Field(ge=0, le=100 * _VARIATIONS_MAX)]


class FixProgress(BaseModel):
    """The runs that have not shown a failure since it last occurred."""

    tried: _Runs = 0
    """The variations of the reduced plan."""
    passed: _Runs = 0
    with_known_gap: _Runs = 0
    """The runs that lack only a success during their faults, which the failure does not need."""
    tried_as_recorded: _Runs = 0
    """The further runs, with all faults of the recorded run."""
    passed_as_recorded: _Runs = 0
    tried_harder: _Runs = 0
    """The runs with a second type of fault or a larger load."""
    passed_harder: _Runs = 0
    tried_crashing: _Runs = 0
    """The last runs, with frequent crashes."""
    passed_crashing: _Runs = 0
    has_substitutes: bool = False
    """Whether the build no longer does what a fault of the plan waits for."""


class SampleRun(BaseModel):
    plan: JsonObject
    """It lacks the fields that select the build."""
    hash: str
    """The hash of the run's system calls."""


class FixRuns(FixProgress):
    """The runs of a changed build that have not shown the failure."""

    build: str
    """A hash of the build's settings."""
    files: dict[str, str]
    """The hash of each file that the runs have used. The counts are void once one of them changes."""
    sample: Annotated[SampleRun | None, omitted_if_none()] = None
    """The counts are void unless this run still makes the same system calls."""


class FailureRecord(BaseModel):
    """What replays have shown about one failure of a run."""

    claim: str
    subject: str
    name: str
    """The test or the error that tells this failure from others of its claim and subject. It may be empty."""
    is_duplicate: bool
    """Whether something took effect twice."""
    finished: list[Stage] = []
    """The stages of the reduction that are complete."""
    tried: list[str] = []
    """A hash of each smaller plan that was tried."""
    cause: Annotated[Cause | None, omitted_if_none()] = None
    smallest: Annotated[FailingRunDocument | None, omitted_if_none()] = None
    run: Annotated[str | None, Field(pattern=SMALLEST_RUN), omitted_if_none()] = None
    """The directory of the smallest failing run, inside that of the recorded run."""
    rate: Annotated[FailureRate | None, omitted_if_none()] = None
    """A plan that fails reliably, and how often."""
    fix: Annotated[FixRuns | None, omitted_if_none()] = None

    @property
    def names(self) -> tuple[str, str, str, bool]:
        return self.claim, self.subject, self.name, self.is_duplicate


class FailureRecords(BaseModel):
    """The records of a run's failures: failures.json."""

    format: Literal[1]
    failures: list[FailureRecord]


def read(folder: RunFolder, failure: KnownFailure) -> FailureRecord:
    """Returns the record of a failure. It has only the failure's names if nothing is known yet. Raises `UsageError`."""
    subject, cause, is_duplicate = failure.identity
    empty = FailureRecord(claim=failure.claim, subject=subject, name=cause, is_duplicate=is_duplicate)
    return next((record for record in read_all(folder) if record.names == empty.names), empty)


def read_all(folder: RunFolder) -> list[FailureRecord]:
    """Raises `UsageError` if the file is damaged."""
    stored = _stored(FailureRecords, folder.path / FILE)
    return stored.failures if stored else []


def write(folder: RunFolder, record: FailureRecord) -> None:
    """Adds a record, or replaces that of the same failure. Raises `RecordingError`."""
    others = [other for other in read_all(folder) if other.names != record.names]
    document = FailureRecords(format=1, failures=[*others, record])
    folder.write(folder.path / FILE, json.dumps(document.model_dump(), indent=1) + "\n")


def update(folder: RunFolder, failure: KnownFailure, **fields: object) -> None:
    """Replaces some fields of a failure's record."""
    write(folder, FailureRecord.model_validate(dict(read(folder, failure)) | fields))


def invalid_plan(file: Path, problem: ValidationError) -> UsageError:
    return UsageError(f"{file} has an invalid plan: {problem.errors()[0]['msg']}; {_REMEDY}")


def _stored[Document](kind: type[Document], file: Path) -> Document | None:
    try:
        return reading.read_if_present(kind, file)
    except UsageError as problem:
        raise UsageError(f"{problem}; {_REMEDY}") from None


# What `splitbrain explain` measured about a failed run, as stored in explanation.json and shown by the reports.

EXPLANATION_FILE = "explanation.json"


class Share(BaseModel):
    """How many of some runs showed the failure."""

    model_config = ConfigDict(json_schema_extra=required_except())

    failed: int = 0
    runs: int = 0

    @property
    def is_likely(self) -> bool:
        return 2 * self.failed >= self.runs > 0

    def __str__(self) -> str:
        return f"{self.failed} of {self.runs} runs"


class Continuation(Share):
    """The runs that repeated the recorded run until `at_s`, and then continued with other seeds."""

    at_s: float


class TellingLine(BaseModel):
    """A log line or error of the recorded run, and the number of other failing runs that have a similar one."""

    source: str
    text: str
    failing: int


class Explanation(BaseModel):
    """The results of the experiments on a failed run: explanation.json."""

    model_config = ConfigDict(json_schema_extra=required_except("untested", "cause"))

    format: Literal[1] = 1
    claim: str
    subject: str = ""
    sentences: list[str] = []
    injected: list[str] = []
    needed: list[str] = []
    """The smallest subset of the `injected` faults with which the failure was seen."""
    untested: list[str] = []
    """The faults of `needed` that may be needless, because no replay has decided whether the others suffice."""
    cause: Cause | None = None
    without_faults: Share = Share()
    with_needed: Share = Share()
    """The result with those faults, or with all if none is needed."""
    without: dict[str, Share] = {}
    """The result of omitting each of them."""
    continuations: list[Continuation] = []
    lines: list[TellingLine] = []
    failing: int = 0
    """With `passing`, the runs whose `lines` were compared."""
    passing: int = 0
    runs: int = 0
    is_complete: bool = False
    """False if the budget or an interrupt ended the experiments."""

    def write(self, folder: RunFolder) -> None:
        folder.write(folder.path / EXPLANATION_FILE, self.model_dump_json(indent=1) + "\n")

    @classmethod
    def read(cls, folder: RunFolder) -> Explanation | None:
        """Returns the explanation of a run, or None if it has none that can be read."""
        try:
            return reading.read(Explanation, folder.path / EXPLANATION_FILE)
        except UsageError:
            return None


class ExplainDocument(Explanation):
    """The explanation of a failed run, with the paths of its HTML and Markdown reports."""

    report: str
    finding: str
    exit_code: int
