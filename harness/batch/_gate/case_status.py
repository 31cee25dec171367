"""The progress of each gate case: its results so far, the number of runs still needed, and its verdict.

A case is one claim for one target under one list of nemeses. A case passes after the required number of clean runs. A
clean run is a run that passed with sufficient coverage. An inconclusive run is counted, and then replaced by a run with
another seed. In total, a case gets at most twice the required number of runs. A violation that the baseline does not
accept fails the case immediately.

A known limit (`{not: X}`) passes at the first run that violates X. If no run violates X, the case is inconclusive and
reports an upper bound on the fraction of violating runs.

A case that expects `assertions` is inconclusive if a required assertion is never hit in any run. A case that expects
`exit-codes` is inconclusive if a test command never exits with 0 in any run.

A regression test also fails if a run violates another claim (`_known_failures.objections`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import date

from splitbrain.harness.batch._gate.baseline import Accepted
from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._gate.confidence import bound, percent, sentence
from splitbrain.harness.batch._gate.judged_run import Judged, JudgedRun, Violation
from splitbrain.harness.contracts._load.learning import tell_once
from splitbrain.harness.contracts.observations import ASSERTIONS, COMMAND, EXIT_CODES, Properties, Property
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import Tally
from splitbrain.harness.running.planning import command_line

ERRORS_MAX = 3
"""The number of harness failures after which a case is abandoned."""


@dataclass(frozen=True, slots=True)
class Counterexample:
    """A run that found a violation, and the command that replays the run. The case may expect this violation."""

    seed: int
    sighting: Violation
    command: str
    folder: str


@dataclass(slots=True)
class CaseStatus:
    """The progress of one gate case. The state changes only when `note` records the result of a run."""

    case: Case
    accepted: Sequence[Accepted]
    today: date
    clean: int = 0
    tried: int = 0
    ops: int = 0
    wall_s: float = 0.0
    unsure: list[tuple[int, str]] = field(default_factory=list)
    errors: list[tuple[int, str]] = field(default_factory=list)
    shown: Counterexample | None = None
    known: dict[Accepted, Counterexample] = field(default_factory=dict)
    given_up: str = ""
    properties: Properties = field(default_factory=Properties)
    outages: list[tuple[int, str]] = field(default_factory=list)

    @property
    def tally(self) -> Tally[tuple[int, str]]:
        """The runs, each as its seed and its reason. The tally shares its lists with the fields above."""
        count = Counter({Verdict.PASS: self.clean, Verdict.ERROR: len(self.errors)})
        if self.shown and not self.case.expect.negated:
            count[Verdict.FAIL] = 1
        count[Verdict.INCONCLUSIVE] = self.tried - count.total()
        return Tally(count, self.errors, self.unsure, self.outages)

    @property
    def wants(self) -> int:
        """The number of further runs that this gate case needs to reach a verdict."""
        if self.shown or len(self.errors) >= ERRORS_MAX:
            return 0
        if self.case.expect.negated:
            return max(0, self.case.wanted - self.tried)
        return min(max(self.case.wanted - self.clean, bool(self.missed)), 2 * self.case.wanted - self.tried)

    @property
    def missed(self) -> list[Property]:
        """The assertions or test commands that must be hit, but that no run of this gate case has hit yet."""
        expect = self.case.expect
        if expect.name not in (ASSERTIONS, EXIT_CODES) or not expect.options.get("require_hits", True):
            return []
        return [one for one in self.properties.missed if (one.kind == COMMAND) == (expect.name == EXIT_CODES)]

    def note(self, trial: JudgedRun, judged: Judged | None) -> None:
        """Records a finished run. `judged` is the result of checking this case's claim, or None if no check ran."""
        tell_once(judged.outdated if judged else "")
        tally = self.tally
        self.ops += trial.ops
        self.wall_s += trial.wall_s
        self.properties.add(*trial.properties)
        if judged is None:
            judged = Judged(self.case.claim, False, Verdict.ERROR, "the run recorded nothing")
        if judged.verdict is Verdict.FAIL and not self._note_violations(trial, judged):
            judged = replace(judged, verdict=Verdict.PASS)
        result = trial.result_for([judged])
        tally.add((trial.seed, result.why), result)
        self.clean, self.tried = tally.passes, tally.runs
        if self.case.expect.negated and result.verdict is Verdict.PASS:
            self.shown = self._example(trial, self._sightings(judged)[0])

    def _note_violations(self, trial: JudgedRun, judged: Judged) -> bool:
        """Records a run's violations, and returns whether there is one that the baseline does not accept."""
        for sighting in self._sightings(judged):
            entries = {cause: self._accepting(sighting, cause) for cause in sighting.causes or ("",)}
            for entry in filter(None, entries.values()):
                self.known.setdefault(entry, self._example(trial, sighting))
            if new := [cause for cause, entry in entries.items() if entry is None]:
                self.shown = self._example(trial, replace(sighting, causes=tuple(filter(None, new))))
                return True
        return False

    def _accepting(self, sighting: Violation, cause: str) -> Accepted | None:
        for entry in self.accepted:
            if entry.covers(self.case.name, sighting.anomaly, self.today, sighting.subject, cause):
                return entry
        return None

    def _sightings(self, judged: Judged) -> Sequence[Violation]:
        """Returns a run's violations.

        If the checker reported no anomaly, returns one violation whose message is the reason for the verdict.
        """
        return judged.sightings or (Violation(self.case.expect.name, judged.why, ()),)

    def _example(self, trial: JudgedRun, sighting: Violation) -> Counterexample:
        again = self.case.plan_of(trial.seed).model_copy(update={"expect": [self.case.expect.to_json()]})
        return Counterexample(trial.seed, sighting, command_line.command(again), trial.folder)

    @property
    def verdict(self) -> Verdict:
        if self.case.expect.negated:
            return Verdict.PASS if self.shown else self.tally.verdict(is_enough=False)
        has_passes = self.clean >= self.case.wanted
        return self.tally.verdict(is_enough=has_passes and not self.missed and not self.case.obstacle)

    @property
    def why(self) -> str:
        """The reason for the verdict, as one sentence."""
        tally = self.tally
        if self.verdict is Verdict.ERROR:
            return f"the harness failed in {_runs(len(tally.errors))}: {_first(tally.errors)}"
        if self.case.expect.negated:
            return self._why_limit()
        if self.shown:
            return f"seed {self.shown.seed}: {self.shown.sighting.message}"
        if tally.outages:
            return f"the system did not work again in {_runs(len(tally.outages))}: {_first(tally.outages)}"
        if self.case.obstacle:
            return self.case.obstacle
        sure = sentence(tally.passes, self.case.confidence)
        if self.known:
            known = ", ".join(sorted({entry.anomaly for entry in self.known}))
            sure = f"only known violations ({known}) in {_runs(tally.passes)}"
        if tally.passes >= self.case.wanted and (missed := self.missed):
            return f"never hit: {missed[0]}" + (f" and {len(missed) - 1} more" if missed[1:] else "") + f"; {sure}"
        unsure = f"{_runs(len(tally.inconclusive))} inconclusive"
        if tally.passes >= self.case.wanted:
            return f"{sure} ({unsure}, repeated with other seeds)" if tally.inconclusive else sure
        reason = self.given_up or f"{unsure}: {_first(tally.inconclusive)}"
        return f"{tally.passes} of {self.case.wanted} clean runs; {reason}; {sure}"

    def _why_limit(self) -> str:
        name, runs = self.case.expect.name, self.tried
        if self.shown:
            return f"{name} was violated, as expected: seed {self.shown.seed}: {self.shown.sighting.message}"
        if not runs:
            return self.given_up or "the case was not run"
        share = percent(bound(runs, self.case.confidence))
        return f"expected a violation of {name}, but found none in {_runs(runs)}: under {share} of runs show one"


def _runs(count: int) -> str:
    return "1 run" if count == 1 else f"{count} runs"


def _first(reasons: Sequence[tuple[int, str]]) -> str:
    if not reasons:
        return "no run was executed"
    seed, why = reasons[0]
    return f"seed {seed}: {why}"
