"""The results of a run as a worker returns them, and the rule for when two runs show the same failure.

Two violations of one claim are the same failure if they have the same subject and the same cause. The anomaly type is
only a symptom: one defect often shows as a stale read in one run, and as a lost update in the next. Duplicates are
the exception, because a missing effect and a repeated effect call for opposite repairs.

A campaign varies the workload and the faults, and so it has further rules (`harness.campaign.results`). A baseline
accepts a failure only with the symptom and the message that it lists (`harness.gate.baseline`).
"""

import hashlib
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import known_spelling
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.error_texts import describes, pattern_of, reading_of, reading_of_line
from splitbrain.harness.batch.longer_runs import Sampled
from splitbrain.harness.contracts import nemesis
from splitbrain.harness.contracts.checker import Anomaly, AnomalyDocument, anomaly_of
from splitbrain.harness.contracts.workload import FORMER_NAMES
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import ClaimDocument, Finding, RunDocument, is_about
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import COMMAND, CRASH, FAILED_RESTART, Property, properties
from splitbrain.harness.history.faults import Status
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.native import Recorder
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running import corrections
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.withdrawals import RecordedRun
from splitbrain.harness.test_output.logs import causes_of, fatal_error_of, origin_of, subject_in
from splitbrain.harness.test_output.results import (
    OF_LATER_TESTS,
    TESTS_MARKER,
    joined_name,
    name_spellings,
    recorded_fields,
)
from splitbrain.harness.timeline.values import IS_LOST
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.harness.verdicts.rule import RunResult, result_of

# What identifies the failure of a test command, and what a run shows apart from that failure.

Tests = Mapping[str, Mapping[str, Mapping[str, int]]]
"""The number of executions of each test, by command, test and result."""

_AS_IN_EARLIER_RELEASES = re.compile(r"(?:FAIL:?|FAILED|not ok -) (.+?)(?: - .*)?")


@dataclass(frozen=True, slots=True)
class Identification:
    """What a baseline may rely on in the failure of a test command.

    Attributes:
        names: The failed test, or the checks that a script names. A baseline needs an entry for each.
        doubt: Why the failure cannot be told from others, and the remedy. No entry then accepts it.
        guessed: The causes that earlier releases wrote to a baseline for this failure.
        package: The only package that `go test` has tested. Earlier releases named a test without it.
        is_timed: Whether the runner adds a duration to each name. Earlier releases kept it.
        messages: The readings of a failed test's whole texts. The checks of a script have none.
        has_report: Whether the command also lists the tests that have passed.
        lines: The readings of a script's lines, by the name of their check, if that lacks one of their numbers.
    """

    names: tuple[str, ...] = ()
    doubt: str = ""
    guessed: tuple[str, ...] = ()
    package: str = ""
    is_timed: bool = False
    messages: tuple[str, ...] = ()
    has_report: bool = False
    lines: Mapping[str, tuple[str, ...]] = field(default_factory=dict, hash=False)

    @classmethod
    def of(cls, details: JsonObject, causes: tuple[str, ...]) -> Identification | None:
        """Returns None for an anomaly that is not about a test command. A scenario is identified by its subject."""
        if "command" not in details:
            return None
        if doubt := details.get("doubt"):
            remedy = "" if details.get("has_report") else "; set `report` on the test command"
            return cls(doubt=f"{doubt}{remedy}", guessed=causes)
        names = causes if "test" in details else _texts(details.get("checks"))
        if not names:
            return None
        lines = details.get("lines")
        return cls(
            names,
            guessed=_texts(details.get("guessed", causes)),
            package=str(details.get("package", "")),
            is_timed="is_timed" in details,
            messages=_readings(details.get("texts")),
            has_report="has_report" in details,
            lines={name: _readings(own) for name, own in lines.items()} if isinstance(lines, Mapping) else {},
        )

    def is_named_by(self, cause: str, name: str) -> bool:
        """Returns whether the `cause` of a baseline entry is exactly one of the `names`."""
        earlier = _AS_IN_EARLIER_RELEASES.fullmatch(cause)
        stored = (cause, earlier[1], joined_name(self.package, earlier[1])) if earlier else (cause,)
        return not self.doubt and any(
            name in name_spellings(stored_name, is_timed=self.is_timed) for stored_name in stored
        )

    def is_guessed_by(self, cause: str) -> bool:
        """Returns whether an entry seems to be meant for this failure."""
        return not cause or cause in self.guessed


def _texts(detail: Json) -> tuple[str, ...]:
    return tuple(map(str, detail)) if isinstance(detail, list | tuple) else ()


def _readings(detail: Json) -> tuple[str, ...]:
    return tuple(dict.fromkeys(map(reading_of, _texts(detail))))


def without_failures(claim: ClaimVerdict, outcome: Outcome) -> ClaimVerdict:
    """Judges `exit-codes` as if the identified failures had been successes, which they are once a baseline has them."""
    assert outcome.history is not None, "the claim has been judged"
    own = [candidate for candidate in outcome.experiment.claims if candidate.id == claim.id]
    if not own:
        return claim
    run = replace(RecordedRun.of(outcome), history=as_successes(outcome.history))
    return corrections.judged_further(own[:1], run)[0]


def as_successes(history: History) -> History:
    """Returns a history in which each command that failed in an identified way has succeeded."""
    recorder = Recorder(None)
    for row, op in enumerate(history):
        assert op.process is not None, "every recorded event has a process"
        invocation = history.invocation(row)
        if invocation is None and op.type is Type.INVOKE:
            recorder.invoke(op.time, op.process, op.f, op.key, op.value, op.node)
        elif invocation is None:
            recorder.event(op.time, op.process, op.type, op.f, op.key, op.value, op.node, op.error)
        elif op.f == COMMAND and OF_LATER_TESTS in recorded_fields(op):
            recorder.complete(invocation, op.time, Type.INFO, None, recorded_fields(op)[OF_LATER_TESTS])
        elif op.f == COMMAND and op.type is Type.FAIL and recorded_fields(op).keys() & {"failed", "checks"}:
            recorder.complete(invocation, op.time, Type.OK, None, None)
        else:
            recorder.complete(invocation, op.time, op.type, op.value, op.error)
    recorder.close()
    return History(recorder.history())


@dataclass(frozen=True, slots=True)
class Violation:
    """A violation found by a run: the anomaly type, a message, and the counterexample as lines of text.

    `subject` identifies the violation across runs. It is the text of a violated assertion or the name of a failed
    command. `causes` separates the violations of one subject further (`harness.test_output.logs`).
    `complete_s` is the time in the run of the last event of the counterexample, if it has events.
    """

    anomaly: str
    message: str
    witness: tuple[str, ...]
    subject: str = ""
    causes: tuple[str, ...] = ()
    complete_s: float | None = None
    identification: Identification | None = None
    """What a baseline may rely on, if a test command has failed."""
    is_subject_inferred: bool = False
    """True if the checker named no subject, and `subject` is the origin of the failure, such as a function."""
    finding: Finding | None = field(default=None, compare=False)
    """The explanation of the failure, if its run was saved."""
    fatal_error: str = ""
    """The reading of the whole error with which a node's program has ended, if one has."""

    @property
    def patterns(self) -> tuple[str, ...]:
        """The messages of the failed test or program (`messages`)."""
        return tuple(dict.fromkeys(map(pattern_of, self.readings)))

    @property
    def readings(self) -> tuple[str, ...]:
        """The same messages with their values."""
        return self.identification.messages if self.identification else tuple(filter(None, [self.fatal_error]))

    @classmethod
    def of(cls, anomaly: Anomaly) -> Violation:
        """Returns the violation without its counterexample."""
        details = anomaly.details
        subject, causes = subject_in(details), causes_of(details)
        return cls(
            anomaly.type,
            anomaly.message,
            witness=(),
            subject=subject or origin_of(details),
            causes=causes,
            identification=Identification.of(details, causes),
            is_subject_inferred=not subject,
            fatal_error=reading_of_line(line) if (line := fatal_error_of(details)) else "",
        )


@dataclass(frozen=True, slots=True)
class Judged:
    """The result of one run for one claim.

    `claim` is the claim's id. `negated` is true if the claim expects a violation (`{not: X}`). `outdated` says
    what to do if the system no longer matches what its target has learned.
    """

    claim: str
    negated: bool
    verdict: Verdict
    why: str
    sightings: tuple[Violation, ...] = ()
    is_excused: bool = False
    """True if data is missing, but the claim passed because indeterminate operations may explain the loss."""
    is_outage: bool = False
    outdated: str = ""
    lacking: RunResult | None = None
    """The result that the run would have without its violations, if it lacks the coverage for a pass."""
    severity: Mapping[str, float] = field(default_factory=dict, hash=False)
    refusals: str = ""
    """The refusals that no fault explains, such as those of a rate limit."""
    tests: Tests = field(default_factory=dict, hash=False)
    expect: Any = field(default=None, hash=False)
    basis: str = ""
    """The sentence that names the servers' settings, if a default claim that rests on them has failed."""

    @classmethod
    def of(cls, claim: ClaimVerdict) -> Judged:
        """Returns as much of a verdict as `evidence` needs."""
        violations = tuple(map(Violation.of, claim.anomalies))
        judged = cls(claim.id, False, claim.verdict, claim.why, violations, is_outage=claim.is_outage)
        return replace(judged, tests=claim.stats.get(TESTS_MARKER, {}), expect=claim.expect)

    @property
    def result(self) -> RunResult:
        return RunResult(self.verdict, self.why, self.is_outage)

    def with_result(self, result: RunResult) -> Judged:
        return replace(self, verdict=result.verdict, why=result.why, is_outage=result.is_outage)

    def without_violations(self) -> Judged:
        """Returns the result that a failed run has once a baseline accepts all of its violations."""
        # Without a report, only the failed tests are listed, so the others would seem to be deleted.
        unreported = {
            violation.subject
            for violation in self.sightings
            if violation.identification and not violation.identification.has_report
        }
        tests = {command: {} if command in unreported else results for command, results in self.tests.items()}
        passed = replace(self, verdict=Verdict.PASS, sightings=(), tests=tests)
        is_known_outage = any(violation.anomaly in OUTAGES for violation in self.sightings)
        if self.lacking is None or (self.lacking.is_outage and is_known_outage):
            return passed
        return passed.with_result(self.lacking)


@dataclass(frozen=True, slots=True)
class Objections:
    """What may keep a run from counting towards a fix, besides the verdict on the claim that had failed.

    Attributes:
        claims: The other claims that object, with the worst verdict first.
        outage: How the system did not work again, if so.
        unserved: What is missing, if no operation succeeded.
        hangs: The description of a hang, by test command.
        unproven: Why a test command was not seen to succeed, by test command.
    """

    claims: tuple[Judged, ...] = ()
    outage: str = ""
    unserved: str = ""
    hangs: Mapping[str, str] = field(default_factory=dict)
    unproven: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class JudgedRun:
    """The result of a run.

    `judged` has one entry per expectation. If the harness failed, `judged` is empty and `problem` gives the reason.
    `folder` is the run directory, or empty if the run was not saved. `applied` lists the families with at least one
    applied fault of the plan. `seen` is the observer's result. `properties` holds the run's assertions and test
    commands.
    """

    seed: int
    judged: tuple[Judged, ...]
    problem: str
    folder: str
    ops: int
    virtual_s: float
    wall_s: float
    applied: tuple[str, ...] = ()
    seen: Any = None
    properties: tuple[Property, ...] = ()
    has_exceeded_quota: bool = False
    """True if the `problem` is a node's doing, so that other runs may well succeed."""
    cpu_s: float = 0.0
    """The CPU time of the worker and its child processes, which include the nodes only in a simulation."""
    logged: Mapping[str, str] = field(default_factory=dict)
    is_abandoned: bool = False
    """True if the run `is_cut_off` and had no violation by then, so that it says nothing about the target."""
    unclaimed: tuple[Violation, ...] = ()
    """The violations of default claims that were not among the expectations, such as crashes."""
    warnings: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """The mistakes in the target's set-up that the run has shown, for `assessment.warn_once`."""
    test_faults: tuple[str, ...] = ()
    """The kinds of fault that the tests themselves have applied."""
    objections: Objections = field(default_factory=Objections)
    """They are collected only for a run that may count towards a fix."""
    is_cached: bool = False
    """True if the recording came from the cache, so that the run's cost says nothing about other runs."""
    is_cut_off: bool = False
    """True if the budget has ended the run."""
    sampled: Sampled | None = None
    """What the run adds to the `pooled` samples of its job."""
    error: Exception | None = None
    """What the job has raised instead of making a run, or `WorkerDied`. `problem` describes it."""
    traceback: str = ""

    @classmethod
    def of(cls, outcome: Outcome, judged: tuple[Judged, ...]) -> JudgedRun:
        """Returns a run that is not saved, without its cost."""
        planned = nemesis.planned_faults(outcome.faults)
        return cls(
            seed=outcome.experiment.plan.seed,
            judged=judged,
            problem=outcome.problem or "",
            folder="",
            ops=outcome.stats.get("ops", 0),
            virtual_s=outcome.experiment.plan.time,
            wall_s=0.0,
            applied=tuple(sorted({span["family"] for span in planned if span["status"] == Status.APPLIED.value})),
            properties=tuple(properties(outcome.history)) if outcome.history else (),
            has_exceeded_quota="quota" in outcome.stats,
            test_faults=nemesis.applied_by_tests(outcome.faults),
        )

    @property
    def result(self) -> RunResult:
        return self.result_for(self.judged)

    def result_for(self, claims: Sequence[Judged]) -> RunResult:
        """Returns what the run showed about some of its claims."""
        return result_of([claim.result for claim in self.judged], self.problem, [claim.result for claim in claims])


_CRASHES = frozenset({CRASH, FAILED_RESTART})
"""A gate counts these against any claim (`gate.mishaps`), but they are no symptom of that claim's other failures."""


@dataclass(frozen=True, slots=True)
class KnownFailure:
    """One failure of a claim, which is defined by `anomaly`, `subject` and `cause`.

    Without any of the three, every violation of the claim counts. `events` are those of the stored run that prove the
    violation. `must_be_reached` is true if the subject is an `always` assertion, and `is_test` if the cause is the
    name of a test. `message` is the pattern of that test's whole text, or of a program's fatal error (`messages`). It
    is compared if it is known, as it is for a gate's failures. `harm` has the failure's extent in the stored run, and
    `texts` the patterns with which its test command failed there. `reading` is the message with the values of one run.
    """

    claim: str
    expect: Json
    subject: str = ""
    events: tuple[int, ...] = ()
    cause: str = ""
    must_be_reached: bool = False
    anomaly: str = ""
    is_test: bool = False
    message: str = ""
    identification: Identification | None = field(default=None, compare=False)
    harm: Mapping[str, float] = field(default_factory=dict, compare=False)
    texts: tuple[str, ...] = field(default=(), compare=False)
    reading: str = ""

    @classmethod
    def named(cls, claim: str, anomaly: str, subject: str = "", cause: str = "") -> KnownFailure:
        """Returns a failure of which a record has only these names."""
        return cls(claim, None, subject, cause=cause, anomaly=anomaly)

    @classmethod
    def all_in(cls, claim: str, violation: Violation) -> Iterator[KnownFailure]:
        """Yields the failures that one violation shows. A test command, for example, may name several checks."""
        identification = violation.identification
        causes = identification.names if identification else violation.causes
        is_test = bool(identification and identification.messages)
        lines = identification.lines if identification else {}
        for cause in causes or [""]:
            failure = cls.named(claim, violation.anomaly, violation.subject, cause)
            failure = replace(failure, is_test=is_test, identification=identification)
            for text in violation.readings or lines.get(cause, ("",)):
                yield replace(failure, message=text and pattern_of(text), reading=text)

    @classmethod
    def of(
        cls, folder: RunFolder, claim: str | None, verb: str, subject: str = "", finding: Finding | None = None
    ) -> KnownFailure:
        """Returns the failure of a stored run. `claim` defaults to the first that was violated.

        Without a `subject`, it is the failure of `finding` or of the run's own finding, or else the claim's first.

        Raises `UsageError` if the run did not violate the claim. `verb` is what the caller wants to do with it.
        """
        if not folder.verdict.exists():
            raise UsageError(f"{folder.path} has no verdict yet: run splitbrain check {folder.path}")
        verdict = reading.read(RunDocument, folder.verdict)
        finding = None if subject else finding or verdict.get("finding")
        failed = (judged for judged in verdict["claims"] if judged["verdict"] == "fail")
        impact = Impact.from_json(verdict.get("impact"))
        violated = {judged["id"]: cls._of_claim(judged, subject, finding, impact) for judged in failed}
        if not violated:
            raise UsageError(f"{folder.path} violated no claim: there is nothing to {verb}")
        claim = known_spelling(claim, violated)
        if claim is not None and claim not in violated:
            names = ", ".join(map(printed_checker_name, violated))
            raise UsageError(f"{folder.path} did not violate {claim!r}: it violated {names}")
        return violated[claim or next(iter(violated))]

    @classmethod
    def _of_claim(
        cls, claim: ClaimDocument, subject: str, finding: Finding | None, impact: Impact | None
    ) -> KnownFailure:
        anomalies = claim["anomalies"]
        if not anomalies:
            return cls(claim["id"], claim["expect"])
        about_it = (anomaly for anomaly in anomalies if subject_in(anomaly["details"]) == subject)
        shown = (anomaly for anomaly in anomalies if finding and is_about(finding, anomaly_of(anomaly)))
        anomaly = next(chain(shown, about_it), anomalies[0])
        details = anomaly["details"]
        subject = subject_in(details)
        return cls(
            claim["id"],
            claim["expect"],
            subject,
            events=tuple(anomaly["ops"]),
            cause=_cause(anomaly, anomalies),
            must_be_reached=_is_always_assertion(subject, claim),
            anomaly=anomaly["type"],
            is_test="test" in details,
            harm=harm_of(claim["stats"], impact if details.get(IS_LOST) else None),
            texts=Violation.of(anomaly_of(anomaly)).patterns if anomaly["type"] == COMMAND_FAILED else (),
        )

    def in_run(self, folder: RunFolder) -> KnownFailure:
        """Returns this failure as a shrunk run shows it. Such a run names its only claim after the checker."""
        try:
            found = self.of(folder, self.claim, "explain", self.subject)
        except UsageError:
            found = self.of(folder, None, "explain", self.subject)
        return replace(found, cause=self.cause, anomaly=self.anomaly)

    @property
    def identity(self) -> tuple[str, str, bool]:
        """What tells this failure from the others of its claim."""
        return self.subject, self.cause, self.anomaly in DUPLICATES

    @property
    def without_values(self) -> KnownFailure:
        return replace(self, reading="")

    @property
    def name(self) -> str:
        """The test, the assertion or whatever else the evidence names. Empty if it only shows a violation."""
        return self.cause or self.subject

    def is_shown_by(self, violation: Violation) -> bool:
        """Returns whether a violation of the claim is this failure. An unknown cause cannot rule out any cause."""
        if not (self.anomaly or self.name):
            return True
        subjects = {violation.subject, ""} if violation.is_subject_inferred else {violation.subject}
        causes = {"", *violation.causes, *(violation.identification.names if violation.identification else ())}
        kinds = (DUPLICATES, _CRASHES) if self.anomaly else (DUPLICATES,)
        has_same_effect = all((self.anomaly in kind) == (violation.anomaly in kind) for kind in kinds)
        has_same_names = self.subject in subjects and not causes.isdisjoint(name_spellings(self.cause))
        return has_same_effect and has_same_names and self._has_message_of(violation)

    def _has_message_of(self, violation: Violation) -> bool:
        readings = violation.readings
        return not (self.message and readings) or any(describes(self.message, text) for text in readings)

    def matches(self, anomaly: Anomaly) -> bool:
        return self.is_shown_by(Violation.of(anomaly))

    def violation_in(self, judged: Judged) -> Violation | None:
        """Returns the violation by which a result of the claim shows this failure, if any."""
        if judged.verdict is not Verdict.FAIL:
            return None
        return next(filter(self.is_shown_by, judged.sightings or [Violation("", judged.why, ())]), None)

    def is_about(self, judged: Judged) -> bool:
        return judged.claim == self.claim or judged.expect == self.expect

    def occurs_in(self, claims: Iterable[ClaimVerdict]) -> bool:
        return any(self.is_about(judged) and self.violation_in(judged) for judged in map(Judged.of, claims))

    def others_in(self, plan: Plan) -> list[Json]:
        """Returns the other expectations of a plan, which a fix must keep."""
        return [expect for expect in plan.expect if expect != self.expect]

    def checked_by(self, plan: Plan) -> Plan:
        """Returns a copy of a plan that checks this claim, whichever faults it injects."""
        return plan.model_copy(update={"expect": [self.expect], "stop_on_violation": False})


def _is_always_assertion(subject: str, claim: ClaimDocument) -> bool:
    assertions = claim["stats"].get("assertions")
    return isinstance(assertions, list) and any(
        isinstance(assertion, dict) and (assertion.get("kind"), assertion.get("message")) == ("always", subject)
        for assertion in assertions
    )


def _cause(anomaly: AnomalyDocument, of_claim: Sequence[AnomalyDocument]) -> str:
    """Returns the first cause of a stored anomaly. `of_claim` has all stored anomalies of its claim."""
    found = [(other["type"], causes_of(other["details"])) for other in of_claim]
    if anomaly["type"] in OUTAGES and is_general_outage(found):
        return ""
    return next(iter(causes_of(anomaly["details"])), "")


def subject_of(details: JsonObject) -> str:
    """Returns the part of a claim that an anomaly is about, such as an assertion or a test command, if any."""
    return subject_in(details)


DUPLICATES = frozenset({"doubled", "doubled-order", "duplicate", "duplicate-elements", "repeated"})
"""The anomaly types that say that something took effect twice."""

COMMAND_FAILED = "command-failed"

OUTAGES = ("no-service", "no-answer", "reduced-service")
"""The anomaly types whose cause is a kind of operation."""


def is_general_outage(anomalies: Iterable[tuple[str, tuple[str, ...]]]) -> bool:
    """Returns whether several kinds of operation stopped working, given the type and the causes of each anomaly.

    That is one failure, without a cause. A single broken kind, such as writes after a full disk, is another.
    """
    return len({causes for anomaly_type, causes in anomalies if anomaly_type in OUTAGES}) > 1


def fingerprint(target: str, claim: str, anomaly: str, workload: str, families: Iterable[str]) -> str:
    """Returns a hash that identifies an anomaly across runs. The hash does not depend on the seed or the time."""
    words = [target, claim, anomaly, FORMER_NAMES.get(workload, workload), sorted(families)]
    return hashlib.sha256(json.dumps(words).encode()).hexdigest()[:32]


# The harm of a failure, in figures that do not grow with the length of its run.


def harm_of(stats: JsonObject, impact: Impact | None) -> dict[str, float]:
    """Returns those figures that were measured. `stats` are those of the violated claim."""
    harm: dict[str, float] = {}
    if impact and impact.acknowledged_writes and impact.lost_writes is not None:
        harm["lost"] = impact.lost_writes / impact.acknowledged_writes
    judged = stats.get("judged")
    if isinstance(judged, Mapping) and isinstance(served := judged.get("share"), int | float):
        harm["unavailable"] = 1 - served
    if isinstance(outage_s := stats.get("outage_s"), int | float):
        harm["outage_s"] = outage_s
    return harm
