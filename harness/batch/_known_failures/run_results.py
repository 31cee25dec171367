"""The results of a run, in the form in which a worker process returns them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from splitbrain.harness.batch._known_failures.failed_tests import Identification, Tests
from splitbrain.harness.batch._workers.worker_processes import Done
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.contracts.observations import Property
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import RunResult, result_of


@dataclass(frozen=True, slots=True)
class Violation:
    """A violation found by a run: the anomaly type, a message, and the counterexample as lines of text.

    `subject` identifies the violation across runs. It is the text of a violated assertion or the name of a failed
    command. `causes` separates the violations of one subject further (`harness.judging._failures.causes`).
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

    @property
    def result(self) -> RunResult:
        return RunResult(self.verdict, self.why, self.is_outage)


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
    """True if the run reached the caller's limit of CPU time, and says nothing about the target."""
    unclaimed: tuple[Violation, ...] = ()
    """The violations of default claims that were not among the expectations, such as crashes."""
    warnings: Mapping[tuple[str, str], str] = field(default_factory=dict)
    """The mistakes in the target's set-up that the run has shown, for `warnings.warn_once`."""
    test_faults: tuple[str, ...] = ()
    """The kinds of fault that the tests themselves have applied."""

    @classmethod
    def of_exception(cls, seed: int, done: Done) -> JudgedRun:
        """Returns a run whose problem is the message of a `SplitbrainError`, or the traceback of another exception."""
        problem = str(done.failure) if isinstance(done.failure, SplitbrainError) else done.traceback
        return cls(seed, (), problem, "", 0, 0.0, 0.0)

    @property
    def result(self) -> RunResult:
        return self.result_for(self.judged)

    def result_for(self, claims: Sequence[Judged]) -> RunResult:
        """Returns what the run showed about some of its claims."""
        return result_of([claim.result for claim in self.judged], self.problem, [claim.result for claim in claims])
