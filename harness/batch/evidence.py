"""Decides what a run shows about a known failure, and how many runs are enough to confirm a claim or a fix."""

import math
from bisect import bisect_left
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from difflib import SequenceMatcher
from enum import Enum, auto
from typing import Any, NamedTuple

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import (
    COMMAND_FAILED,
    Judged,
    JudgedRun,
    KnownFailure,
    Objections,
    Violation,
    as_successes,
    harm_of,
)
from splitbrain.harness.contracts.checker import Anomaly, Expectation
from splitbrain.harness.history.events import ASSERTIONS, COMMAND, EXIT_CODES, NO_CRASH, command_executions, properties
from splitbrain.harness.history.faults import STOPPING, FaultSpan, fault_spans, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.plans.claims import claims_of, exceeds_claims, families_to_cover
from splitbrain.harness.running import corrections
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.withdrawals import RecordedRun
from splitbrain.harness.test_output.results import Status, is_part_of, name_spellings
from splitbrain.harness.timeline.entries import moment_ns
from splitbrain.harness.timeline.values import IS_LOST
from splitbrain.harness.verdicts import judge
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.harness.verdicts.rule import TOO_LITTLE, Planned, RunResult
from splitbrain.harness.verdicts.stalls import is_about_time

# What one run shows about one failure. Nothing else may count a run towards a fix.


class Shown(Enum):
    RECURRED = auto()
    CHANGED = auto()
    """The run has violated the claim in another way, or has violated another claim."""
    PASSED = auto()
    """The run has exercised what had failed, and nothing went wrong."""
    ABSENT = auto()
    """The run does not know the test or the test command that had failed."""
    UNDECIDED = auto()


@dataclass(frozen=True, slots=True)
class Evidence:
    """What a run shows, and the `result` with which it enters a tally.

    A failed run has a `violation` of the failure's own claim, or else an `other_claim` that it violated.
    """

    shown: Shown
    result: RunResult
    violation: Violation | None = None
    other_claim: Judged | None = None


def evidence(failure: KnownFailure, run: JudgedRun, judged: Judged) -> Evidence:
    """Returns what a run shows about a failure. `judged` is the run's result for the claim that had failed."""
    result = run.result_for([judged])
    if violation := failure.violation_in(judged):
        return Evidence(Shown.RECURRED, result, violation)
    if result.verdict is Verdict.FAIL:
        return Evidence(Shown.CHANGED, result, next(iter(judged.sightings), None))
    for other in run.objections.claims:
        if other.verdict is Verdict.FAIL:
            result = RunResult(Verdict.FAIL, f"{printed_checker_name(other.claim)}: {other.why}")
            return Evidence(Shown.CHANGED, result, other_claim=other)
    if result.verdict is not Verdict.ERROR and (outage := _outage(failure, run.objections)):
        return Evidence(Shown.UNDECIDED, RunResult(Verdict.INCONCLUSIVE, outage, is_outage=True))
    if result.verdict is not Verdict.PASS:
        return Evidence(Shown.UNDECIDED, result)
    return _unexercised(failure, run, judged) or _doubted(run.objections) or Evidence(Shown.PASSED, result)


def _outage(failure: KnownFailure, objections: Objections) -> str:
    """A hang counts as an outage, for which other runs cannot make up: another seed would only avoid the failure."""
    hangs = objections.hangs if is_of_command(failure) else {}
    outages = [why for command, why in hangs.items() if failure.subject in ("", command)]
    outages += [f"{printed_checker_name(other.claim)}: {other.why}" for other in objections.claims if other.is_outage]
    return next(iter(outages), objections.outage)


def _doubted(objections: Objections) -> Evidence | None:
    why = next(
        (f"{printed_checker_name(other.claim)}: {other.why}" for other in objections.claims), objections.unserved
    )
    return _withheld(why) if why else None


def _unexercised(failure: KnownFailure, run: JudgedRun, judged: Judged) -> Evidence | None:
    if not failure.subject:
        return None
    if not is_of_command(failure):
        return _unreached_assertion(failure, run)
    command = {known.message: known for known in run.properties if known.kind == COMMAND}.get(failure.subject)
    if command is None:
        return _withheld(f"the test command {failure.subject} did not run", Shown.ABSENT)
    if why := run.objections.unproven.get(failure.subject):
        return _withheld(why)
    if failure.is_test and not command.hit and failure.subject not in judged.tests:
        return _withheld(f"the test command {failure.subject} did not exit with 0")
    return missing_test(judged.tests.get(failure.subject, {}), failure.cause) if failure.is_test else None


def _unreached_assertion(failure: KnownFailure, run: JudgedRun) -> Evidence | None:
    """Without a catalogue, a missed assertion leaves no trace. It may still exist, so it is never called absent."""
    own = [known for known in run.properties if known.kind != COMMAND and known.message == failure.subject]
    is_required = failure.must_be_reached or any(assertion.is_missed for assertion in own)
    if is_required and not any(assertion.hit for assertion in own):
        return _withheld(f"the assertion {failure.subject!r} was not reached")
    return None


def missing_test(tests: Mapping[str, Mapping[str, int]], test: str) -> Evidence | None:
    """Says what became of a test, if a command has reported results, and no pass of that test is among them."""
    names = name_spellings(test)
    exact = [tests[name] for name in names if name in tests]
    own = exact[:1] or [counts for name, counts in tests.items() if any(is_part_of(name, whole) for whole in names)]
    if not tests or any(counts.get(Status.PASSED) for counts in own):
        return None
    # A test that is skipped or fails early does not list its subtests.
    own += [counts for name, counts in tests.items() if is_part_of(test, name) and not counts.get(Status.PASSED)]
    if not own:
        return _withheld(f"the test {test} did not run", Shown.ABSENT)
    has_failed = any(counts.get(Status.FAILED) for counts in own)
    return _withheld(f"the test {test} {'did not pass' if has_failed else 'was skipped'}")


def is_of_command(failure: KnownFailure) -> bool:
    if failure.anomaly:
        return failure.anomaly == COMMAND_FAILED
    return Expectation.parse(failure.expect).name == EXIT_CODES


def _withheld(why: str, shown: Shown = Shown.UNDECIDED) -> Evidence:
    return Evidence(shown, RunResult(Verdict.INCONCLUSIVE, why))


# Finds the reasons why a run without a known failure is still no evidence of a fix.
#
# A change may only turn one symptom into another: the node now crashes, or the test that failed now hangs. `verify` and
# the gate therefore judge each run by more than the claim that was violated.

_Executions = list[tuple[Operation, Operation | None]]

_SLOWER = 2
"""A killed command has hung if it ran this many times as long as its slowest success plus the faults meanwhile.

A command that merely was in progress at the end of the load, or that waited for a long fault, has not hung.
"""


def objections_of_run(outcome: Outcome, expectations: Sequence[Any]) -> tuple[Objections, list[ClaimVerdict]]:
    """Returns the objections, and the verdicts on their claims. `expectations` must hold besides the target's own."""
    if outcome.history is None:
        return Objections(), []
    # If a test has failed, the objections matter only under a baseline that accepts that failure.
    has_failed_test = any(anomaly.type == COMMAND_FAILED for claim in outcome.claims for anomaly in claim.anomalies)
    history = as_successes(outcome.history) if has_failed_test else outcome.history
    claims = _of_other_claims(replace(outcome, history=history), expectations)
    return replace(objections_of_history(history), claims=tuple(map(Judged.of, claims))), claims


def objections_of_history(history: History) -> Objections:
    served = judge.run_evidence(history, (), Planned())  # a claim such as `no-crash` also passes without service
    faults = [span for span in fault_spans(history) if span.applied]
    executions: dict[str, _Executions] = {known.message: [] for known in properties(history) if known.kind == COMMAND}
    for invoked, ended in command_executions(history):
        executions[str(invoked.key)].append((invoked, ended))
    return Objections(
        outage=served.missing() if served.is_outage else "",
        unserved="" if served.ok_ops else served.missing(),
        hangs={name: why for name, own in executions.items() if (why := _hang(own, faults))},
        unproven={name: why for name, own in executions.items() if (why := _without_success(name, own, faults))},
    )


def _of_other_claims(outcome: Outcome, expectations: Sequence[Any]) -> list[ClaimVerdict]:
    """Judges a run by `expectations`, the target's claims and the default claims. Returns those that object.

    A violated claim objects, even if its violation was withdrawn. So does a default claim that did not pass, because
    the system may not be working. A small plan need not have the coverage that the other claims require. The violated
    claims come first.
    """
    experiment, plan = outcome.experiment, outcome.experiment.plan
    if outcome.history is None or not outcome.claims:
        return []
    expecting = plan.model_copy(update={"expect": list(expectations)})
    expected = claims_of(expecting, experiment.target) if expectations else []
    offered = () if exceeds_claims(experiment.nemeses) else experiment.offer.claims
    families = families_to_cover(plan, experiment.nemeses)
    promised = [
        claim for claim in offered if claim.speaks_for(plan.workload.name, families) and claim.id not in plan.skip
    ]
    # The plan's own expectation of a checker, with its options, takes the place of the target's.
    replaced = {claim.expect.name for claim in (*experiment.claims, *expected)}
    judged = [claim.expect for claim in experiment.claims]
    others = [claim for claim in expected if claim.expect not in judged]
    others += [claim for claim in promised if claim.expect.name not in replaced]
    others = [claim for claim in others if not claim.expect.negated]
    widened = replace(experiment, plan=plan.model_copy(update={"expect": []}), claims=others)
    ruled, _ = corrections.by_the_rule(widened, outcome.history, outcome.folder.logs)
    defaults = {verdict.id for verdict in ruled[len(others) :]} - replaced
    ruled = [*ruled[: len(others)], *(verdict for verdict in ruled[len(others) :] if verdict.id in defaults)]
    suspected = {verdict.id for verdict in ruled if verdict.verdict is Verdict.FAIL} | defaults
    objecting = [
        verdict
        for verdict in corrections.corrected_further(ruled, RecordedRun.of(outcome))
        if verdict.verdict is Verdict.FAIL or (verdict.id in suspected and verdict.verdict is not Verdict.PASS)
    ]
    return sorted(objecting, key=lambda verdict: verdict.verdict is not Verdict.FAIL)


def _hang(executions: _Executions, faults: Sequence[FaultSpan]) -> str:
    """Describes an execution of one test command that hung, if there is one."""
    successes_ns = [ended.time - invoked.time for invoked, ended in executions if ended and ended.type is Type.OK]
    longest_ns = max(successes_ns, default=0)
    for invoked, ended in executions:
        if ended and _hung(invoked, ended, faults, longest_ns):
            return f"the test command {invoked.key} hung, and was killed at {ended.time / 1e9:.3f} s"
    return ""


def _without_success(name: str, executions: _Executions, faults: Sequence[FaultSpan]) -> str:
    if not executions:
        return f"the test command {name} did not run"
    successes_ns = [ended.time for _, ended in executions if ended and ended.type is Type.OK]
    if not successes_ns:
        return f"the test command {name} did not exit with 0"
    if max(successes_ns) < min((span.start_ns for span in faults), default=0):
        return f"the test command {name} did not exit with 0 after the first fault"
    return ""


def _hung(invoked: Operation, ended: Operation, faults: Sequence[FaultSpan], longest_ns: int) -> bool:
    """Returns whether a command was killed after a wait that the faults do not explain."""
    if not isinstance(ended.error, dict) or ended.error.get("type") != "killed":
        return False
    if any(invoked.node in span.nodes and span.has(*STOPPING) and span.may_hold_at(ended.time) for span in faults):
        return False  # the fault stopped the command's own node
    took_ns = ended.time - invoked.time
    disturbed_ns = sum(max(min(span.end_ns, ended.time) - max(span.start_ns, invoked.time), 0) for span in faults)
    return took_ns > _SLOWER * (longest_ns + disturbed_ns)


# Finds the replays that say nothing about the cause of a failure, whether they have failed or not.
#
# A replay without faults may show another bug of the same claim. A replay without a violation may have been unable to
# show one, because the system had stopped serving. The first would acquit a guilty fault, and the second convict an
# innocent one.

OTHER_WAY, LESS_HARM = "failed in another way", "failed, but did far less harm"
OUTAGE, UNDECIDED = "ended in an outage", "could not be judged"

_SIMILARITY_MIN = 0.5
"""The texts of one assertion may differ in the names and values that they quote, but share most of their words."""

_HARM_FACTOR = 3
"""The harm of one bug can double between seeds."""


def has_other_text(failure: KnownFailure, outcome: Outcome) -> bool:
    """Returns whether a test command has failed with another text than in the stored run.

    A shorter load may fail another assertion of the same command, such as one that demands enough work.
    """
    claim = _claim(failure, outcome)
    violations = [Violation.of(anomaly) for anomaly in claim.anomalies if failure.matches(anomaly)] if claim else []
    texts = [text for violation in violations for text in violation.patterns]
    if not (failure.texts and texts):
        return False
    return all(_similarity(known, text) < _SIMILARITY_MIN for known in failure.texts for text in texts)


def lacks_loss(failure: KnownFailure, outcome: Outcome) -> bool:
    """Returns whether the stored run has lost elements for good, while this one only misses some on a stale replica."""
    claim = _claim(failure, outcome)
    anomalies = list(filter(failure.matches, claim.anomalies)) if claim else []
    survivals = [anomaly.details[IS_LOST] is False for anomaly in anomalies if IS_LOST in anomaly.details]
    return failure.anomaly == "lost" and bool(failure.harm.get("lost") and survivals and all(survivals))


def _similarity(first: str, second: str) -> float:
    return SequenceMatcher(a=first.split(), b=second.split(), autojunk=False).ratio()


def about_recurrence(failure: KnownFailure, outcome: Outcome) -> str:
    """Returns why a run without faults that seems to show the failure may show another, or an empty string.

    With faults, one bug has many symptoms. Without them, only the same symptom can show that no fault is needed.
    """
    claim = _claim(failure, outcome)
    if claim is None or not failure.anomaly:
        return ""
    alike = [anomaly for anomaly in claim.anomalies if anomaly.type == failure.anomaly and failure.matches(anomaly)]
    if not alike:
        return OTHER_WAY
    harm = harm_of(claim.stats, outcome.impact.figures if outcome.impact else None)
    is_far_less = any(_HARM_FACTOR * harm[name] < known for name, known in failure.harm.items() if name in harm)
    return LESS_HARM if is_far_less else ""


def about_absence(failure: KnownFailure, outcome: Outcome) -> str:
    """Returns why a run that does not show the failure may have been unable to, or an empty string.

    Such a run is often inconclusive only because it lacks the faults of its plan, which is no reason for doubt.
    """
    claim, experiment = _claim(failure, outcome), outcome.experiment
    if outcome.history is None or not outcome.claims:
        return UNDECIDED
    if claim is None:  # as a default claim, `no-crash` gets a verdict only after an exit or a failed start
        return "" if failure.claim == NO_CRASH else UNDECIDED
    if claim.verdict is not Verdict.INCONCLUSIVE:
        return ""
    if claim.is_outage or judge.run_evidence(outcome.history, experiment.plan.families, experiment.planned).is_outage:
        return OUTAGE
    checker = Expectation.parse(claim.expect).name
    may_need_a_fault = is_about_time(checker) or checker == ASSERTIONS  # only a recovery may reach an assertion
    return "" if may_need_a_fault or TOO_LITTLE in claim.why else UNDECIDED


def _claim(failure: KnownFailure, outcome: Outcome) -> ClaimVerdict | None:
    return next((claim for claim in outcome.claims if failure.is_about(Judged.of(claim))), None)


# Compares how often a failure occurs before and after a change.
#
# A fix is confirmed when the new build fails less than a quarter as often as the old one. Two errors can confirm a
# wrong fix: the old rate is overestimated, or the new build passes by luck. One calculation covers both. The old rate
# gets a gamma distribution with the measured mean and variance, which is exact for a rare failure. The number of
# failures of a build with a quarter of that rate then has a negative binomial distribution. Enough runs have passed
# when so few failures are less likely than the allowed error.

RARER = 4
"""The factor by which a fix must make the failure rarer."""


class Rate(NamedTuple):
    """The number of runs that showed a failure, among all runs."""

    failed: int
    runs: int

    @property
    def share(self) -> float:
        return self.failed / self.runs if self.runs else 0.0

    def exceeds(self, earlier: Rate, error: float) -> bool:
        """Returns whether the failures have doubled or the passes have halved, and chance is an unlikely reason.

        `error` is the significance level of Fisher's exact test.
        """
        if self.share <= earlier.share or self.share < min(2 * earlier.share, (1 + earlier.share) / 2):
            return False
        failed = self.failed + earlier.failed
        as_uneven = range(self.failed, min(failed, self.runs) + 1)
        ways = sum(math.comb(self.runs, own) * math.comb(earlier.runs, failed - own) for own in as_uneven)
        return ways / math.comb(self.runs + earlier.runs, failed) <= error

    def __str__(self) -> str:
        return f"{self.failed} of {self.runs}"


def runs_needed(failed: int, runs: int, confidence: float, doubtful: int = 0) -> int | None:
    """Returns how many runs of the new build must pass. Returns None if the old build never failed.

    `doubtful` is the number of runs of the new build that may have hidden the failure. They count as failures.
    """
    if not failed:
        return None
    # A frequent failure has a smaller relative variance than 1 / failed. Allowing for all of the difference, without
    # the square root, exceeds the error at high confidences.
    shape = failed * math.sqrt(runs / (runs - failed + 1))
    failures_per_pass = -math.log(1 - failed / runs / RARER)

    def is_enough(passes: int) -> bool:
        return _chance_of_at_most(doubtful, passes * failures_per_pass, shape) <= 1 - confidence

    return bisect_left(range(1 << 62), True, key=is_enough)


def _chance_of_at_most(count: int, mean: float, shape: float) -> float:
    """Returns the cumulative probability of a negative binomial distribution."""
    term = total = math.pow(1 + mean / shape, -shape)
    for seen in range(count):
        term *= (shape + seen) / (seen + 1) * mean / (shape + mean)
        total += term
    return total


# Computes an upper bound on a claim's violation rate from the number of runs that passed.
#
# The violation rate is the fraction of all possible runs that violate the claim. The bound is the exact form of the
# "rule of three".
#
# If a fraction p of all runs has a violation, n runs are all clean with probability (1 - p)^n. After n clean runs,
# every p above 1 - (1 - confidence)^(1/n) is therefore ruled out at that confidence (Clopper and Pearson, 1934, for
# zero events). Runs are treated as independent, because each run has its own seed for all random choices.

CONFIDENCE = 0.95
RATE = 0.05


def rate_bound(clean: int, confidence: float = CONFIDENCE) -> float:
    """Returns an upper bound on the violation rate, given `clean` runs without a violation. Returns 1 for no runs."""
    return 1.0 if clean <= 0 else 1 - (1 - confidence) ** (1 / clean)


def runs_for(confidence: float, rate: float = RATE) -> int:
    """Returns how many clean runs are needed to show that the violation rate is below `rate`.

    Both arguments must be greater than 0 and less than 1.
    """
    return math.ceil(math.log(1 - confidence) / math.log(1 - rate))


def bound_in_words(clean: int, confidence: float = CONFIDENCE) -> str:
    """Formats the bound, for example `59 passing runs: under 5 % of runs violate it, at 95 % confidence`."""
    if clean <= 0:
        return "no passing run yet"
    runs = "1 passing run" if clean == 1 else f"{clean} passing runs"
    sure = f"{round(confidence * 100, 6):g} %"
    return f"{runs}: under {percent(rate_bound(clean, confidence))} of runs violate it, at {sure} confidence"


def percent(share: float) -> str:
    """Formats a fraction as a percentage with two digits, rounding up so that an upper bound stays valid."""
    scale = 10.0 ** max(0, 1 - math.floor(math.log10(share * 100)))
    return f"{math.ceil(share * 100 * scale - 1e-9) / scale:g} %"


# The times of a failing run that tell how much of it a replay needs.


class RunTimes(NamedTuple):
    """Times in the history. `violated_ns` is the time at which the first violation became visible, or else the end."""

    load_began_ns: int = 0
    load_ended_ns: int = 0
    violated_ns: int = 0

    @property
    def after_load_s(self) -> float:
        """The time from the end of the load to `violated_ns`."""
        return (self.violated_ns - self.load_ended_ns) / 1e9

    @classmethod
    def of(cls, history: History, violations: Iterable[Anomaly]) -> RunTimes:
        end_ns = history.column("time")[-1] if len(history) else 0
        marks_ns = {phase: mark.time for phase, mark in phase_marks(history).items()}
        violated_ns = min((moment_ns(history, anomaly) for anomaly in violations), default=end_ns)
        return cls(marks_ns.get("load", 0), marks_ns.get("heal", end_ns), violated_ns)
