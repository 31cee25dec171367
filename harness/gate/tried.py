# mypy: disallow-any-explicit
"""What the runs of one case have tried, and what they have not."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from splitbrain.harness.batch.failure_identity import Judged
from splitbrain.harness.campaign.account_document import counted_points, points_in_words
from splitbrain.harness.documents.campaign import CrashPoints
from splitbrain.harness.documents.gate import ReportedTest, TestResult
from splitbrain.harness.gate.plans import PlannedRun, Purpose
from splitbrain.harness.search.experiments import Disturbance
from splitbrain.harness.search.record import Essential
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.verdicts.rule import RunResult

_NO_FAULTS = "no-faults"


@dataclass(slots=True)
class Experiments:
    """The clean runs of a case.

    Attributes:
        schedules: The schedules that suit the case.
        unsearchable: The reason why the search cannot make plans for the case, if any.
        searched: The schedule of each clean run of the search.
        whole: The schedules of those runs, without the ones that lacked the failover on which they depend.
        no_failover: What the measuring runs have to say if they saw no failover.
        families: The fault families of the clean runs.
        test_faults: The kinds of fault that the tests themselves have applied, in any run.
        effort: The share of the default effort that the runs have made.
        sweep_hits: What the sweeps of all runs have seen, with the hits of the clean ones.
        short_runs: The runs for the checklist, clean or not.
        missing: The essentials that they have not done.
    """

    schedules: Sequence[str] = ()
    unsearchable: str = ""
    searched: list[str] = field(default_factory=list)
    whole: set[str] = field(default_factory=set)
    no_failover: str = ""
    families: set[str] = field(default_factory=set)
    effort: float = 0.0
    test_faults: set[str] = field(default_factory=set)
    sweep_hits: Counter[Disturbance] = field(default_factory=Counter)
    short_runs: list[Run] = field(default_factory=list)
    missing: Sequence[Essential] = ()

    @property
    def has_ended(self) -> bool:
        return self.effort >= 1

    @property
    def crash_outcomes(self) -> CrashPoints | None:
        return counted_points(self.sweep_hits)

    def add_seen(self, run: PlannedRun) -> None:
        self.sweep_hits.update(dict.fromkeys(run.sweep_hits, 0))

    def add_short(self, run: Run, result: RunResult, *, is_excused: bool) -> None:
        claims = dict.fromkeys(run.claims, result.verdict)
        excused = tuple(claims) if is_excused else ()
        self.short_runs.append(replace(run, verdict=result.verdict, claims=claims, excused=excused, doubt=result.why))

    def add_clean(self, run: PlannedRun) -> None:
        self.sweep_hits.update(run.sweep_hits)
        self.families.update(run.plan.families)
        if run.purpose is Purpose.SEARCHED:
            self.searched.append(run.schedule)
            if not run.lacks_failover:
                self.whole.add(run.schedule)

    @property
    def tried(self) -> list[str]:
        return [name for name in dict.fromkeys(self.searched) if name in self.schedules and name in self.whole]

    @property
    def untried(self) -> list[str]:
        return [name for name in self.schedules if name not in self.whole]

    def clauses(self, *, has_faults: bool) -> list[str]:
        """Returns the parts of the gate's line that describe the search. Only the JSON names the schedules.

        `has_faults` is whether the claim names any faults. Without them, its schedules are no ways to inject any.
        """
        if self.unsearchable:
            return [f"not searched: {self.unsearchable}"]
        if self.searched and not self.schedules:
            return ["tried only the stated faults, under several loads"]
        clauses = ["tried the tests' faults alone"] if self.test_faults and _NO_FAULTS in self.tried else []
        with_faults = set(self.schedules) - {_NO_FAULTS}
        if has_faults and with_faults:
            clauses.append(_ways(len(with_faults.intersection(self.tried)), len(with_faults)))
        if outcomes := self.crash_outcomes:
            clauses.append(points_in_words(outcomes))
        if self.no_failover:
            clauses.append(self.no_failover)
        return clauses


def _ways(tried: int, possible: int) -> str:
    """The written plan is none of the search's schedules, but it has injected the faults too."""
    if not tried:
        return "tried the faults only as the claim states them"
    return f"tried {tried} of {possible} {'way' if possible == 1 else 'ways'} to inject the faults"


# The results of the tests that the runs of a case have reported.


@dataclass(slots=True)
class TestTally:
    """The results of each test over the runs of a case, and the message of its first failure."""

    counts: dict[tuple[str, str], Counter[str]] = field(default_factory=dict)
    messages: dict[tuple[str, str], str] = field(default_factory=dict)

    def add(self, judged: Judged) -> None:
        for command, own in judged.tests.items():
            for name, counts in own.items():
                self.counts.setdefault((command, name), Counter()).update(counts)
        for violation in judged.sightings:
            for name in violation.identification.names if violation.identification else ():
                self.messages.setdefault((violation.subject, name), violation.message)

    def to_json(self, unaccepted: Iterable[tuple[str, str]]) -> list[ReportedTest]:
        """Lists the tests. A failed one is `known` unless it is among the `unaccepted`."""
        failed = set(unaccepted)
        listed: list[ReportedTest] = []
        for (command, name), counts in self.counts.items():
            result: TestResult = "failed" if counts["failed"] else "passed" if counts["passed"] else "skipped"
            if result == "failed" and (command, name) not in failed:
                result = "known"
            listed.append({"command": command, "name": name, "result": result})
            if (command, name) in self.messages:
                listed[-1]["message"] = self.messages[command, name]
        return listed
