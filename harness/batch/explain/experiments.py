# mypy: disallow-any-explicit
"""The experiments of `splitbrain explain`, in order of value, so that a small budget still gives the main result."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import islice, takewhile

from splitbrain.harness._explaining.story.telling import Stories
from splitbrain.harness.batch._known_failures import log_patterns
from splitbrain.harness.batch._known_failures.attempts import Attempt, Attempts
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._shrink.ddmin import fewest_of
from splitbrain.harness.batch._verify.failure_rate import FailureRate
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.batch.explain._contrast import Contrast
from splitbrain.harness.batch.explain.sentences import sentences
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.run import RunDocument
from splitbrain.harness.contracts._load.own_faults import of_plan
from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._failures.log_text import severity
from splitbrain.harness.running._timeline.stored_violations import stored_violations
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._resolving import earlier_runs
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning._script.single_hits import grouped, with_single_hits
from splitbrain.harness.running.planning.plan import Branch, Plan
from splitbrain.harness.running.planning.variations import timed, variation, with_faults
from splitbrain.harness.running.results.explanation import Continuation, Explanation, Share, TellingLine
from splitbrain.harness.running.run_directory import RunFolder

_SAMPLES = range(4, 17)
"""The possible numbers of runs for one measurement. The budget should suffice for `_MEASUREMENTS` of them."""

_MEASUREMENTS = 16

_ROUNDS = ((1, 0.8), (3, 0.45))
"""For each round of the search for the faults: the loads for a subset, and the share of the budget at which it ends.

The first round gives the main result, so it may take most of a small budget.
"""

_FAULTS_SHARE = 0.7
"""The share of the budget after which the confirmation of the faults ends."""

_CONFIRMED_MAX = 4
"""Each remaining fault is omitted in turn only if at most this many remain."""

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
        self.stage = "starting"
        self.found = Explanation(claim=failure.claim, subject=self._hide(failure.subject))

    def run(self, pool: Attempts) -> None:
        self._pool = pool
        pool.budget = self._budget
        self._faults()
        if self._plan.cluster.name == "sim" and self._is_repeatable():
            self._moment()
        self.found.is_complete = self._within(1)

    def _is_repeatable(self) -> bool:
        """Returns whether the plan still fails. The continuations of a run that passes would explain nothing."""
        if not earlier_runs.other_version(self._folder):
            return True
        _, failing = self._measure([self._plan], 1)
        return failing is not None

    def _faults(self) -> None:
        """Finds a small set of faults that causes the failure, and measures its rate with and without each."""
        found = self.found
        best = Attempt(self._failure.checked_by(self._plan), Verdict.FAIL, failed=True, faults=of_plan(self._spans))
        found.injected = found.needed = best.injected
        if best.injected:
            faultless = with_faults(best.plan, [])
            self.stage = "without faults"
            variations = self._variations(faultless)
            first, failing = self._measure(islice(variations, 1), 1)
            found.without_faults = first
            fewest = best if failing else self._fewest(best)
            self.stage = "without faults"
            rest, _ = self._measure(variations, 1)
            found.without_faults = Share(failed=first.failed + rest.failed, runs=first.runs + rest.runs)
            best = best if found.without_faults.failed else fewest
            found.needed = [] if found.without_faults.failed else best.injected
        plan = timed(best.plan, best.faults)
        self.stage = "with other seeds"
        found.with_needed = self._rate(plan)
        for id in found.needed if 1 < len(found.needed) <= _CONFIRMED_MAX else ():
            self.stage = f"without {id}"
            others = with_faults(plan, [other for other in found.needed if other != id])
            found.without[id], _ = self._measure(self._variations(others), _FAULTS_SHARE)

    def _fewest(self, best: Attempt) -> Attempt:
        self.stage = "searching for the necessary faults"

        def first(loads: int, share: float, subsets: Sequence[Sequence[str]]) -> Sequence[str] | None:
            nonlocal best
            seeds = (best.plan.load_seed, *range(loads - 1))
            plans = (with_faults(best.plan, ids) for ids in subsets if ids)  # no fault at all is measured apart
            tried = (plan.model_copy(update={"load_seed": seed}) for plan in plans for seed in seeds)
            failing = next((one for one in self._results(tried, share) if one.failed), None)
            best = failing or best
            self.found.needed = best.injected
            return grouped(best.plan, best.injected) if failing else None

        if len(blamed := self._blamed(best.injected)) < len(best.injected):
            first(*_ROUNDS[0], [blamed])
        for loads, share in _ROUNDS:
            fewest_of(grouped(best.plan, best.injected), partial(first, loads, share))
        return best

    def _blamed(self, injected: Sequence[str]) -> list[str]:
        """Returns the faults that the failure's story blames. If it is right, one run replaces most of the search."""
        stories = Stories(self._folder, self._history)
        anomalies = [anomaly for claim, anomaly in stored_violations(self._folder) if claim == self._failure.claim]
        anomaly = stories.most_telling(anomalies)
        story = stories.of(anomaly) if anomaly else None
        return [id for id in injected if story and story.cause and id in story.cause.faults]

    def _rate(self, plan: Plan) -> Share:
        """Measures how often the variations of a plan fail. `verify` needs this rate of the old build."""
        if FailureRate.read(self._folder, self._failure):
            return self._measure(self._variations(plan), 1)[0]
        rate = FailureRate.of(self._failure, plan)
        for one in islice(rate.measure(self._folder, self._pool, partial(self._within, 1)), self._samples):
            self._note(one)
        return Share(failed=rate.failed, runs=rate.tried)

    def _moment(self) -> None:
        """Bisects the run for the time from which at least half of its continuations fail."""
        times = self._history.column("time")
        seen = [times[index] for index in self._failure.events if 0 <= index < len(times)]
        early_s, late_s, at_s = 0.0, max(seen, default=times[-1]) / 1e9, 0.0
        for _ in range(_BISECTIONS):
            self.stage = f"continuing from {at_s:.2f} s"
            branches = (Branch(at=at_s, load_seed=seed) for seed in range(self._samples))
            share, _ = self._measure((self._plan.model_copy(update={"branch": one}) for one in branches), 1)
            if share.runs < _SAMPLES[0]:
                return
            self.found.continuations.append(Continuation(at_s=at_s, failed=share.failed, runs=share.runs))
            early_s, late_s = (early_s, at_s) if share.is_likely else (at_s, late_s)
            if late_s - early_s < _RESOLUTION_S:
                return
            at_s = round((early_s + late_s) / 2, 3)

    def _variations(self, plan: Plan) -> Iterator[Plan]:
        return (variation(plan, number) for number in range(self._samples))

    def _measure(self, plans: Iterable[Plan], share: float) -> tuple[Share, Attempt | None]:
        """Returns how many of the plans fail, and the first that does."""
        results = list(self._results(plans, share))
        failing = [one for one in results if one.failed]
        return Share(failed=len(failing), runs=len(results)), next(iter(failing), None)

    def _results(self, plans: Iterable[Plan], share: float) -> Iterator[Attempt]:
        """Yields the results of the plans that start within a share of the budget. Runs with an error are omitted."""
        self.store()
        for one in self._pool.of(takewhile(lambda _: self._within(share), plans)):
            self._note(one)
            if one.verdict is not Verdict.ERROR:
                yield one

    def _within(self, share: float) -> bool:
        return self._budget.within(share) and self.found.runs < share * self._runs_max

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

    def store(self) -> None:
        """Writes what was measured so far to the run directory."""
        found = self.found
        found.lines = self._telling_lines()
        found.failing, found.passing = map(len, self._contrast.comparable())
        found.sentences = sentences(found, {span["id"]: span for span in self._spans})
        found.write(self._folder)
