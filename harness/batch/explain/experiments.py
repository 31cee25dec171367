# mypy: disallow-any-explicit
"""The experiments of `splitbrain explain`, in order of value, so that a small budget still gives the main result."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice, takewhile

from splitbrain.harness._explaining.cause import QUICK, Effort, firmer, is_settled
from splitbrain.harness._explaining.finding import Findings
from splitbrain.harness.batch._causes import cause_test
from splitbrain.harness.batch._known_failures import log_patterns
from splitbrain.harness.batch._known_failures.attempts import Attempt, Attempts
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._verify.failure_rate import FailureRate
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.batch.explain._contrast import Contrast
from splitbrain.harness.batch.explain.sentences import sentences
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.cause import Cause
from splitbrain.harness.contracts._documents.run import RunDocument
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._failures.log_text import severity
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._resolving import earlier_runs
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning._script.single_hits import with_single_hits
from splitbrain.harness.running.planning.plan import Branch, Plan
from splitbrain.harness.running.planning.variations import timed, variation
from splitbrain.harness.running.results.explanation import Continuation, Explanation, Share, TellingLine
from splitbrain.harness.running.run_directory import RunFolder

_SAMPLES = range(4, 17)
"""The possible numbers of runs for one measurement. The budget should suffice for `_MEASUREMENTS` of them."""

_MEASUREMENTS = 16

_SEARCH_SHARE = 0.6
"""The share of the affordable runs that the search for the faults may take. It gives the main result."""

_BISECTIONS, _RESOLUTION_S = 8, 0.02
_LINES_MAX = 8
_LINE_CHARS_MAX = 300


class Experiments:
    """The experiments on one failed run. `found` is stored in the run directory after each measurement."""

    def __init__(
        self,
        folder: RunFolder,
        failure: KnownFailure,
        budget_s: float,
        runs_max: float,
        jobs: int,
        cpu_budget_s: float = math.inf,
    ) -> None:
        self._folder, self._failure, self._runs_max = folder, failure, runs_max
        self._history = History.read(folder.history)
        self._spans = [span.to_json() for span in spans(self._history)]
        self._plan = with_single_hits(plan_file.to_repeat(folder), self._spans)
        self._lines = log_patterns.of_run(folder, self._history)
        self._hide = resolve(self._plan).confidential.hide
        self._contrast = Contrast()
        self._budget = Budget(budget_s, cpu_budget_s)
        run_s = reading.read(RunDocument, folder.verdict)["stats"].get("wall_s") or budget_s
        affordable = min(runs_max, min(budget_s * jobs, cpu_budget_s) / run_s)
        self._samples = max(_SAMPLES[0], min(_SAMPLES[-1], int(affordable / _MEASUREMENTS)))
        search = max(int(_SEARCH_SHARE * affordable), QUICK.search)
        effort = Effort(search, rounds=max(self._samples, QUICK.rounds), without_faults=self._samples)
        self._test = cause_test(folder, failure, effort)
        finding = Findings.read(folder).leading(failure.claim, failure.matches)
        self._earlier_cause = finding["cause"] if finding else self._test.cause
        self._stage = ""
        self.found = Explanation(claim=failure.claim, subject=self._hide(failure.subject), injected=self._test.needed)

    @property
    def stage(self) -> str:
        return self._stage or self._test.stage

    def run(self, pool: Attempts) -> None:
        self._pool = pool
        pool.budget = self._budget
        self._test.run(self._results)
        self._stage = "with other seeds"
        self.store()
        rate = self._rate(self._plan_to_vary())
        if not self.found.needed or set(self.found.needed) == set(self._test.needed):  # else it is of other faults
            self.found.with_needed = rate
        if self._plan.cluster.name == "sim" and self._is_repeatable():
            self._moment()
        self.found.is_complete = self._within()

    def _is_repeatable(self) -> bool:
        """Returns whether the plan still fails. The continuations of a run that passes would explain nothing."""
        if not earlier_runs.other_version(self._folder):
            return True
        return self._measure([self._plan]).failed > 0

    def _plan_to_vary(self) -> Plan:
        """Returns a script of the necessary faults, or of all faults if none is necessary."""
        if self._test.faults:
            return timed(self._test.plan, self._test.faults)
        return timed(self._failure.checked_by(self._plan), self._spans)

    def _rate(self, plan: Plan) -> Share:
        """Measures how often the variations of a plan fail. `verify` needs this rate of the old build."""
        if FailureRate.read(self._folder, self._failure):
            return self._measure(variation(plan, number) for number in range(self._samples))
        rate = FailureRate.of(self._failure, plan)
        for one in islice(rate.measure(self._folder, self._pool, self._within), self._samples):
            self._note(one)
        return Share(failed=rate.failed, runs=rate.tried)

    def _moment(self) -> None:
        """Bisects the run for the time from which at least half of its continuations fail."""
        times = self._history.column("time")
        seen = [times[index] for index in self._failure.events if 0 <= index < len(times)]
        plan = self._test.lead.cut_off(self._plan)
        early_s, late_s, at_s = 0.0, max(seen, default=times[-1]) / 1e9, 0.0
        for _ in range(_BISECTIONS):
            self._stage = f"continuing from {at_s:.2f} s"
            branches = (Branch(at=at_s, load_seed=seed) for seed in range(self._samples))
            share = self._measure(plan.model_copy(update={"branch": branch}) for branch in branches)
            if share.runs < _SAMPLES[0]:
                return
            self.found.continuations.append(Continuation(at_s=at_s, failed=share.failed, runs=share.runs))
            early_s, late_s = (early_s, at_s) if share.is_likely else (at_s, late_s)
            if late_s - early_s < _RESOLUTION_S:
                return
            at_s = round((early_s + late_s) / 2, 3)

    def _measure(self, plans: Iterable[Plan]) -> Share:
        return _share([attempt.failed for attempt in self._results(plans)])

    def _results(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        """Yields the results of the plans that start within the budget. Runs with an error are omitted."""
        self.store()
        for attempt in self._pool.of(takewhile(lambda _: self._within(), plans)):
            self._note(attempt)
            if attempt.verdict is not Verdict.ERROR:
                yield attempt

    def _within(self) -> bool:
        return self._budget.within() and self.found.runs < self._runs_max

    def _note(self, one: Attempt) -> None:
        self.found.runs += 1
        if one.failed or one.verdict in (Verdict.PASS, Verdict.INCONCLUSIVE):
            self._contrast.add(one.injected, one.patterns.intersection(self._lines), has_failed=one.failed)

    def _telling_lines(self) -> list[TellingLine]:
        """Returns the lines of the recorded run that most other failing runs have, and no run without a violation."""
        counts = self._contrast.telling()
        keys = [key for key in self._lines if key in counts]
        keys.sort(key=lambda key: (-severity(self._lines[key].text), -counts[key]))
        lines = ((self._lines[key], counts[key]) for key in keys[:_LINES_MAX])
        return [
            TellingLine(source=line.source, text=self._hide(line.text)[:_LINE_CHARS_MAX], failing=count)
            for line, count in lines
        ]

    def _fewest_faults(self, cause: Cause) -> list[str]:
        """Returns the fewest faults with which the failure was seen, also by the replays of an earlier command."""
        if is_settled(cause):
            return [id for id in self.found.injected if id in cause["faults"]]
        failing = (trial["faults"] for trial in cause["trials"] if trial["failed"])
        return min([self._test.needed, *failing], key=len)

    def store(self) -> None:
        """Writes what was measured so far to the run directory."""
        found = self.found
        found.cause = firmer(self._earlier_cause, self._test.cause)
        found.needed = self._fewest_faults(found.cause)
        found.without_faults = _share_with(found.cause, set())
        omitted = {id: _share_with(found.cause, set(found.needed) - {id}) for id in found.needed}
        found.without = {id: share for id, share in omitted.items() if share.runs and len(omitted) > 1}
        found.untested = [] if is_settled(found.cause) else [id for id, share in omitted.items() if not share.runs]
        found.lines = self._telling_lines()
        found.failing, found.passing = map(len, self._contrast.comparable())
        found.sentences = sentences(found, {span["id"]: span for span in self._spans})
        found.write(self._folder)


def _share(failures: Sequence[bool]) -> Share:
    return Share(failed=sum(failures), runs=len(failures))


def _share_with(cause: Cause, faults: set[str]) -> Share:
    decided = (trial for trial in cause["trials"] if "doubt" not in trial)
    return _share([trial["failed"] for trial in decided if set(trial["faults"]) == faults])
