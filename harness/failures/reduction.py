# mypy: disallow-any-explicit
"""Reduces a failure by replays, and keeps what they have shown in the failure's record.

A reduction has four stages. Every command continues from the record, so no stage and no replay is made twice.

1. Find the fewest faults with which the run still fails.
2. Find the fewest operations, keys and clients, so that the story of the smallest run is short.
3. Find a plan with those faults that fails reliably, and measure how often. A fix is tested with that plan.
4. Run that plan without each type of fault, and under usual conditions. Only this comparison confirms a cause.

`minimizing` and `smaller_load` have the passes of stages 1 and 2, and the further ones of `shrink`. They only propose
plans: one rule, `Reduction.shows_same_defect`, decides which may replace the smallest.
`reliable_plans` and `conditions` have the plans of stages 3 and 4.
"""

import hashlib
import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from itertools import count, islice

from pydantic import ValidationError

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import builds
from splitbrain.harness.batch.attempts import Attempt, Attempts, try_plan
from splitbrain.harness.batch.evidence import RunTimes
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.longer_runs import LONG_WAIT_CPU_S, LONG_WAIT_S, with_wait
from splitbrain.harness.batch.sent_load import SentLoad, sent_load
from splitbrain.harness.contracts import nemesis
from splitbrain.harness.contracts.abilities import SPLITS, STALLS
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.documents.run import Cause, Delay, FailingShare, Standing, Trial
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.cause import (
    FEW_FAULTS,
    NO_CONDITION,
    controls_left,
    needed_conditions,
    place_in_words,
)
from splitbrain.harness.failures import record
from splitbrain.harness.failures.conditions import needed_place, unusual_conditions, with_kills, with_only_conditions
from splitbrain.harness.failures.failing_run import FailingRun
from splitbrain.harness.failures.minimizing import FaultSearch, search_thoroughly
from splitbrain.harness.failures.record import FailureRate, FailureRecord, Stage
from splitbrain.harness.failures.reliable_plans import reliable_candidates, with_families
from splitbrain.harness.failures.smaller_load import shrink_load
from splitbrain.harness.history.events import DEFAULT_CLAIMS, WORKS_AGAIN
from splitbrain.harness.history.faults import fault_spans
from splitbrain.harness.history.history import History
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.inputs import REVISION
from splitbrain.harness.plans.loads import time_to_recover_s
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.stored import plan_to_repeat
from splitbrain.harness.plans.variations import variation, with_single_hits
from splitbrain.harness.running import own_files
from splitbrain.harness.timeline.entries import stored_violations
from splitbrain.harness.verdicts.stalls import is_about_time

FAILURES_WANTED = 6
"""The failures after which a rate is known well enough. If they come in a row, twelve passes then show a fix."""

_PILOT_FAILURES, _PILOT_MISSES = 3, 2
"""A plan is reliable if it fails this often before it has missed the failure that often."""

_VARIATIONS_MAX = 40
"""A failure that is rarer than 6 in these would take hundreds of runs to compare, so `explain` has to ask for that."""

_UNCOUNTED_MAX = 2
"""After this many replays that cannot be counted, the others would hardly be different."""

_SHARES: dict[Stage, float] = {"faults": 0.45, "load": 0.55, "rate": 0.8, "cause": 1.0}
"""The share of the budget after which each stage gives way to the next. Without a rate, no fix could be tested.

The last two stages need about 13 replays, and confirm nothing with fewer. That is 40 % for three Python servers on a
slow machine. The load gains least from its last replays, so it waits for what they leave.
"""

STAGES = tuple(_SHARES)

_ACTIVITIES: dict[Stage, str] = {
    "faults": "finding the faults that it needs",
    "rate": "measuring how often it fails",
    "cause": "running it without those faults",
    "load": "finding the operations that it needs",
}

_NO_RUNS: FailingShare = {"failed": 0, "runs": 0}

HasRoom = Callable[[float], bool]
"""Returns whether less than a share of the budget is spent."""


class Reduction:
    """What replays have shown about one failure. The state is valid at any time.

    Attributes:
        recorded: The run that has shown the failure.
        smallest: The smallest run that has failed so far.
        rate: How often the reliable plan fails, once a plan has been chosen.
        without: How often that plan fails without each type of fault.
        under_only: How often it fails under none of the run's unusual conditions, and under only one.
        places: A description of the one stall or split that the smallest run needs, by the name of its condition.
        kill_suffices: Whether the smallest run also fails with kills in place of its power losses.
        delay: How long the smallest run needs to settle, if it does so in the end.
        finished: The stages that need no further replay.
        tried: A hash of each smaller or longer plan that was tried.
        trials: The results of all replays.
        replays: The number of replays that this object has made. It makes at most `replays_max`.
        repeats: How often a smaller plan may run. Only on a real cluster can a second run differ from the first.
        was_cut_short: Whether a limit has ended the latest stage.
    """

    def __init__(self, failure: KnownFailure, recorded: FailingRun, *, has_own_faults: bool = False) -> None:
        self.failure = failure
        self.recorded = self.smallest = recorded
        self.rate: FailureRate | None = None
        self.without: dict[str, FailingShare] = {}
        self.under_only: dict[str, FailingShare] = {}
        self.places: dict[str, str] = {}
        self.kill_suffices = False
        self.delay: Delay | None = None
        self.finished: list[Stage] = []
        self.tried: list[str] = []
        self.trials: list[Trial] = []
        self.replays = 0
        self.replays_max = math.inf
        self.repeats = 1
        self.was_cut_short = False
        self._has_own_faults = has_own_faults
        self._load: SentLoad | None = None
        self._symptoms = frozenset([failure.anomaly])
        self._stage: Stage = "faults"
        self._has_room: Callable[[], bool] = lambda: False

    def is_same_build(self) -> bool:
        """Returns whether a replay would still test the recorded build. People fix a bug while it is being reduced."""
        return True

    def save(self) -> None:
        """Is called after each change of the state."""

    @property
    def is_finished(self) -> bool:
        return set(self.finished) == set(STAGES) and not self._lacks_controls

    @property
    def _lacks_controls(self) -> bool:
        """Whether the comparison needs more replays, as it may once `verify` has measured the rate further."""
        shares = [self.without.get(family, _NO_RUNS) for family in self.smallest.families]
        shares += [self.under_only[NO_CONDITION]] if NO_CONDITION in self.under_only else []
        return any(controls_left(self._rate_as_share, share) for share in shares)

    @property
    def is_reduced(self) -> bool:
        """Whether a run has failed that is smaller than the recorded one."""
        return self.smallest.size < self.recorded.size

    @property
    def status(self) -> str:
        """What is going on, for a progress line."""
        left, all_faults = len(self.smallest.faults), len(self.recorded.faults)
        remaining = f"{left} of {all_faults} faults left, " if left else "no fault is needed, "
        faults = remaining if left < all_faults else ""
        return f"{_ACTIVITIES[self._stage]} ({faults}replay {self.replays + 1})"

    @property
    def cause(self) -> Cause:
        standing = self._standing()
        cause: Cause = {
            "standing": standing,
            "faults": self.smallest.ids if standing == "confirmed" else [],
            "trials": list(self.trials),
            "fewest": self.smallest.ids,
            "injected": len(self.recorded.faults),
            "without": {family: share for family, share in self.without.items() if family in self.smallest.families},
        }
        if self.rate and self._is_rate_of_smallest:
            cause["rate"] = self._rate_as_share
        if unusual := unusual_conditions(self.smallest.plan):
            cause["conditions"] = {name: self.places.get(name, words) for name, words in unusual.items()}
            cause["under_only"] = dict(self.under_only)
        if self.kill_suffices:
            cause["kill_suffices"] = True
        if self.delay:
            cause["delay"] = self.delay
        return cause

    @property
    def _rate_as_share(self) -> FailingShare:
        return {"failed": self.rate.failed, "runs": self.rate.tried} if self.rate else _NO_RUNS

    @property
    def _is_rate_of_smallest(self) -> bool:
        """Whether the reliable plan has the smallest run's types of fault. Another plan's rate can only test a fix."""
        return self.rate is not None and set(self._reliable_plan().families) == set(self.smallest.families)

    def _standing(self) -> Standing:
        """No replay can leave out a test's own faults, and a real cluster repeats no run."""
        if not self.smallest.faults:
            return "unknown" if self._has_own_faults else "no-fault"
        is_compared = all(self._controls_left(family) == 0 for family in self.smallest.families)
        # Among many faults, some are left only because the failure has vanished by chance without them.
        is_minimal = "faults" in self.finished and len(self.smallest.faults) <= FEW_FAULTS
        return "confirmed" if self._is_simulated and is_minimal and is_compared else "unknown"

    @property
    def _is_simulated(self) -> bool:
        return self.recorded.plan.cluster.name == "sim"

    @property
    def _may_shorten(self) -> bool:
        """A correct system may violate a claim about its share of service if the faults fill most of a short load."""
        checker = Expectation.parse(self.failure.expect).name.replace("_", "-")
        return checker == WORKS_AGAIN or not is_about_time(checker)

    def run(
        self,
        pool: Attempts,
        has_room: HasRoom,
        stages: Iterable[Stage] = STAGES,
        watch: Callable[[Attempt], object] = lambda attempt: None,
    ) -> None:
        """Conducts the unfinished `stages`. One that had to give way gets what the others leave of the budget.

        `watch` receives the result of each replay.
        """
        self._pool, self._watch = pool, watch
        stages = list(stages)
        if "cause" in self.finished and self._lacks_controls:
            self._reopen("cause")
        for stage in stages:
            self._conduct(stage, has_room, _SHARES[stage] if len(stages) > 1 else 1.0)
        for stage in stages:
            self._conduct(stage, has_room, 1.0)

    def shrink(
        self, pool: Attempts, has_room: HasRoom, tries: int, clients: int | None, watch: Callable[[Attempt], object]
    ) -> None:
        """Finishes the first two stages, and goes on with `search_thoroughly`, in at most `tries` replays together."""
        self.replays_max = self.replays + tries
        self.run(pool, has_room, ["faults", "load"], watch)
        search = partial(search_thoroughly, self, clients, may_shorten=self._may_shorten)
        self._take_steps("load", search, lambda: has_room(1.0))
        self.replays_max = math.inf
        self.save()

    def _conduct(self, stage: Stage, has_room: HasRoom, share: float) -> None:
        if stage in self.finished:
            return
        steps = {
            "faults": self._search().run,
            "load": self._shrink_load,
            "rate": self._measure_rate,
            "cause": self._find_cause,
        }
        is_current = self._take_steps(stage, steps[stage], lambda: has_room(share))
        is_outdated = (stage == "rate" and not is_current) or (stage == "cause" and "rate" not in self.finished)
        if not (self.was_cut_short or is_outdated):
            self.finished.append(stage)
        self.save()

    def _take_steps(self, stage: Stage, steps: Callable[[], None], has_room: Callable[[], bool]) -> bool:
        """Returns False if the steps have shown that the reliable plan has needless faults."""
        self._stage, self._has_room, self.was_cut_short = stage, has_room, False
        unfinished, before = self._pool.unfinished, self.smallest
        steps()
        self.was_cut_short |= self._pool.unfinished > unfinished
        has_new_steps = self.smallest.plan.operations != before.plan.operations
        if stage != "load" and (self.smallest.ids != before.ids or has_new_steps):
            self._reopen("load")
        if stage != "cause" and self.smallest is not before:  # what is known about the smallest run is void
            self._reopen("cause")
        if self.smallest.families == before.families or not self.rate:
            return True
        self._reopen("rate", "cause")
        return False

    def _reopen(self, *stages: Stage) -> None:
        self.finished = [finished for finished in self.finished if finished not in stages]

    def _search(self) -> FaultSearch:
        return FaultSearch(self, may_shorten=self._may_shorten)

    def _shrink_load(self) -> None:
        if self._may_shorten:
            shrink_load(self)

    def sent_load(self) -> SentLoad | None:
        """See `failing_run.Replays`."""
        return self._load

    def _find_cause(self) -> None:
        """Once the comparison has shown a need, looks for the one stall or split, and tries a kill for a power loss."""
        self._compare()
        option = next((name for name in needed_conditions(self.cause) or () if name in (STALLS, SPLITS)), None)
        if option and (place := needed_place(self.smallest.plan, option, self._replay)):
            self.places = {option: place_in_words(option, place)}
        if self._standing() == "confirmed" and (plan := with_kills(self.smallest.with_only(self.smallest.ids))):
            attempt = self._replay(self.failure.checked_by(plan))
            self.kill_suffices = attempt is not None and attempt.shows_failure

    def _replay(self, plan: Plan) -> Attempt | None:
        attempts = list(self._results([plan]))
        for attempt in attempts:
            self.note(attempt)
        return attempts[0] if attempts else None

    def find_smaller(self, plans: Iterable[Plan]) -> bool:
        """See `failing_run.Replays`."""
        before = self.smallest
        checked = map(self._with_claim, plans)
        untried = (plan for plan in checked if self._is_fair(plan) and plan_digest(plan) not in self.tried)
        for attempt in self._results(plan for plan in untried for _ in range(self.repeats)):
            self.tried.append(plan_digest(attempt.plan))
            self.note(attempt)
            if self.smallest is not before:
                return True
        return False

    def _with_claim(self, plan: Plan) -> Plan:
        """A run without faults may not check a default claim, such as `works-again`, unless its plan names it."""
        is_unchecked = self.failure.claim in DEFAULT_CLAIMS and self.recorded.faults and not plan.families
        return self.failure.checked_by(plan) if is_unchecked else plan

    def _measure_rate(self) -> None:
        if not self._is_rate_of_smallest:
            self._choose_reliable_plan()
        while (rate := self.rate) and rate.failed < FAILURES_WANTED and rate.tried < _VARIATIONS_MAX:
            if not self._vary(rate, FAILURES_WANTED - rate.failed):
                return

    def _choose_reliable_plan(self) -> None:
        """Takes the first candidate that is reliable, or else the one that has failed most often."""
        best_share = -1.0
        candidates = reliable_candidates(self.smallest, self.recorded, may_shorten=self._may_shorten)
        for plan in {plan_digest(plan): plan for plan in candidates}.values():
            rate = FailureRate.of(self.failure, self.failure.checked_by(plan))
            failures = misses = 0
            while failures < _PILOT_FAILURES and misses < _PILOT_MISSES:
                if not (attempts := self._vary(rate, min(_PILOT_FAILURES - failures, _PILOT_MISSES - misses))):
                    break
                # A fixed system could never pass a plan that lacks the coverage for a pass.
                failures += sum(attempt.shows_failure and attempt.is_covered for attempt in attempts)
                misses = rate.tried - failures
            share = failures / max(rate.tried, 1)
            if rate.tried and (share > best_share or not best_share) and (rate.failed or not self._has_rate):
                self.rate, best_share = rate, share
                self.without, self.under_only = {}, {}
                self.save()
            if misses < _PILOT_MISSES:
                return

    @property
    def _has_rate(self) -> bool:
        return self.rate is not None and self.rate.failed > 0

    def _reliable_plan(self) -> Plan:
        assert self.rate is not None, "a plan was chosen"
        return self.rate.plan_of(self.recorded.plan)

    def _vary(self, rate: FailureRate, number: int) -> list[Attempt]:
        """Runs further variations of a plan, and counts them in its rate."""
        attempts = []
        for attempt in self._results(islice(rate.variations(self.recorded.plan), number)):
            rate.count(attempt)
            self.note(attempt)
            attempts.append(attempt)
        return attempts

    def _compare(self) -> None:
        """Runs the reliable plan without each type of fault. A failure shows that the type is needless."""
        if self.rate is None:
            return
        reliable = self._reliable_plan()
        for family in self.smallest.families:
            control = with_families(reliable, set(reliable.families) - {family})
            if self._ever_fails(control, self.without.setdefault(family, {**_NO_RUNS})):
                if family in self.smallest.families:  # the run that has failed had repeated faults
                    self._search().drop_family(family)
                return
        self._compare_conditions(reliable)

    def _compare_conditions(self, reliable: Plan) -> None:
        """Runs the reliable plan under no unusual condition, and then under each alone, until one run fails."""
        unusual = list(unusual_conditions(self.smallest.plan))
        if not unusual:
            return
        for name in [NO_CONDITION, *unusual] if len(unusual) > 1 else [NO_CONDITION]:
            control = with_only_conditions(reliable, [name])
            if self._ever_fails(control, self.under_only.setdefault(name, {**_NO_RUNS})):
                return

    def _ever_fails(self, control: Plan, share: FailingShare) -> bool:
        """Runs variations of a plan until one fails, or until enough have passed. Counts them in `share`."""
        numbers, uncounted = count(len(self.trials)), 0
        while (left := controls_left(self._rate_as_share, share)) and uncounted < _UNCOUNTED_MAX:
            before = self.replays
            for attempt in self._results(variation(control, number) for number in islice(numbers, left)):
                is_counted = attempt.verdict is not Verdict.ERROR and not attempt.doubt
                share["runs"] += is_counted
                share["failed"] += is_counted and attempt.failed
                uncounted += not is_counted
                self.note(attempt)
                if share["failed"] or uncounted >= _UNCOUNTED_MAX:
                    break
            if self.replays == before:
                break
        return share["failed"] > 0

    def _controls_left(self, family: str) -> int | None:
        """Returns how many more replays without a type of fault must pass, or None if no number would confirm it."""
        return controls_left(self._rate_as_share, self.without.get(family, _NO_RUNS))

    def _results(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        """Yields the results of the plans that begin within the share of the current stage."""

        def admitted() -> Iterator[Plan]:
            for replays, plan in enumerate(plans, start=self.replays):
                if replays >= self.replays_max or not (self._has_room() and self.is_same_build()):
                    self.was_cut_short = True
                    return
                yield plan

        for attempt in self._pool.of(admitted()):
            if not self.is_same_build():
                self.was_cut_short = True
                return
            self.replays += 1
            self._watch(attempt)
            yield attempt

    def note(self, attempt: Attempt) -> None:
        """Stores the result of a replay. One that fails with a part of the faults may become the smallest run."""
        if attempt.verdict is Verdict.ERROR:
            return
        trial: Trial = {"faults": attempt.injected, "failed": attempt.shows_failure}
        if attempt.doubt:
            trial["doubt"] = attempt.doubt
        self.trials.append(trial)
        run = FailingRun.of(attempt.plan, attempt.faults, attempt.times)
        is_smaller = set(run.ids) <= set(self.recorded.ids) and run.size < self.smallest.size
        if is_smaller and self.shows_same_defect(attempt):
            self.smallest, self._load = run, attempt.load
            if self.failure.anomaly in attempt.anomalies:
                self._symptoms = frozenset([self.failure.anomaly])
            else:
                self._symptoms |= attempt.anomalies
            self.places, self.kill_suffices, self.delay = {}, False, None
        self.save()

    def shows_same_defect(self, attempt: Attempt) -> bool:
        """Returns whether a run may stand for the recorded one.

        A smaller load must not change the type of the anomaly, although fewer faults may. With one key, for example, a
        reply that goes to the wrong request looks like any stale read.
        """
        has_other_symptom = bool(attempt.anomalies) and self._symptoms.isdisjoint(attempt.anomalies)
        has_other_load = _scale(attempt.plan) != _scale(self.smallest.plan)
        hides_symptom = has_other_symptom and has_other_load and len(attempt.injected) >= len(self.smallest.faults)
        return attempt.shows_failure and self._is_fair(attempt.plan) and not hides_symptom

    def _is_fair(self, plan: Plan) -> bool:
        """Returns whether a correct system would meet the claim in a plan. One about time needs the recorded load."""
        recorded = self.recorded.plan
        return self._may_shorten or (plan.time >= recorded.time and _scale(plan) == _scale(recorded))


def _scale(plan: Plan) -> tuple[object, ...]:
    return plan.nodes, plan.concurrency, plan.workload.options.get("keys"), plan.operations and len(plan.operations)


def plan_digest(plan: Plan) -> str:
    return hashlib.sha256(repr(plan.model_dump()).encode()).hexdigest()[:16]


# The reduction of a stored run's failure, which continues from the record and stores each result there at once.

SHRUNK = "shrunk.yaml"
"""The file in a run directory that holds the smallest failing plan so far."""


def keep_shrunk(folder: RunFolder, plan: Plan) -> None:
    with own_files.replacing(folder, folder.path / SHRUNK):
        folder.write(folder.path / SHRUNK, plan.to_yaml())


class StoredReduction(Reduction):
    """A reduction that keeps its state with the run. Raises `UsageError` if the run or its record is damaged.

    `changed` lists the files that have changed since the run. If there are any, no replay is made or recorded, because
    it would test another build.
    """

    def __init__(self, folder: RunFolder, failure: KnownFailure) -> None:
        self.folder = folder
        self.changed = builds.changed_since(folder)
        history = History.read(folder.history)
        all_faults = [span.to_json() for span in fault_spans(history)]
        planned = nemesis.planned_faults(all_faults)
        of_claim = (anomaly for claim, anomaly in stored_violations(folder) if claim == failure.claim)
        self._violations = list(filter(failure.matches, of_claim))
        times = RunTimes.of(history, self._violations)
        plan = plan_to_repeat(folder).model_copy(update={"stop_on_violation": False})
        recorded = FailingRun.of(plan, planned, times)
        super().__init__(failure, recorded, has_own_faults=len(planned) < len(all_faults))
        self.smallest = replace(recorded, plan=with_single_hits(plan, planned))
        self._restore(record.read(folder, failure))
        self._restored = self._stored_smallest = self.smallest

    def _restore(self, stored: FailureRecord) -> None:
        self.finished, self.tried = stored.finished, stored.tried
        if cause := stored.cause:
            self.trials, self.without = cause["trials"], cause.get("without", {})
            self.under_only = cause.get("under_only", {})
            self.places = cause.get("conditions", {})
            self.kill_suffices = cause.get("kill_suffices", False)
            self.delay = cause.get("delay")
        rate = FailureRate.read(self.folder, self.failure)
        self.rate = rate if rate and rate.revision == REVISION else None
        if stored.smallest:
            try:
                self.smallest = FailingRun.from_json(stored.smallest, self.recorded.plan)
            except ValidationError as problem:
                raise record.invalid_plan(self.folder.path / record.FILE, problem) from None

    def sent_load(self) -> SentLoad | None:
        """The record has no operations, so a command that continues a reduction first replays the smallest plan."""
        if self._load or not (experiment := resolve(self.smallest.plan)).load.has_clients:
            return self._load
        if not self.is_reduced:
            history = History.read(self.folder.history)
            self._load = sent_load(experiment, history, self._violations, self.failure.anomaly)
        elif self.smallest is self._restored and (attempt := self._replay(self.smallest.plan)):
            self._load = attempt.load
        return self._load

    def is_same_build(self) -> bool:
        self.changed = self.changed or builds.changed_since(self.folder)
        return not self.changed

    def note(self, attempt: Attempt) -> None:
        if not self.changed:
            super().note(attempt)

    def save(self) -> None:
        if self.changed or not self.trials:
            return
        stored = record.read(self.folder, self.failure)
        stored.finished, stored.tried, stored.cause = self.finished, self.tried, self.cause
        if self.is_reduced:
            stored.smallest = self.smallest.to_json()
        if self.rate and self.rate.failed:
            stored.rate = self.rate
        record.write(self.folder, stored)
        if self.smallest is not self._stored_smallest:
            self._stored_smallest = self.smallest
            keep_shrunk(self.folder, self.failure.checked_by(self.smallest.plan))


# Tests whether a failure is only a delay, by one replay that waits much longer.
#
# A job queue may take minutes to deliver a job again. Until then, the job looks lost.


def wait_longer(reduction: StoredReduction) -> None:
    """Replays the smallest run with a long wait if it failed only after its own, and stores the result.

    A target that states its recovery time has already had ten times that.
    """
    plan, waited_s = reduction.smallest.plan, reduction.smallest.violated_s - reduction.smallest.load_s
    longer = _with_long_wait(plan)
    if plan.cluster.name != "sim" or plan_digest(longer) in reduction.tried or not reduction.is_same_build():
        return
    target = resolve(plan).target
    allowed_s = time_to_recover_s(plan, target)
    if target.recovery_s or not 0 < allowed_s <= min(waited_s, LONG_WAIT_S / 2):
        return
    attempt = _replay(reduction, longer)
    # A replay that passes without a long wait has taken another course.
    if attempt.passed and attempt.times.after_load_s > allowed_s:
        reduction.delay = {"allowed_s": allowed_s, "needed_s": round(attempt.times.after_load_s)}
        # The reduction could not tell a loss from a delay, and may have dropped the faults that a loss needs.
        recorded = reduction.failure.checked_by(_with_long_wait(reduction.recorded.plan))
        if reduction.is_reduced and not _replay(reduction, recorded).passed:
            reduction.delay["may_hide_failure"] = True
    reduction.tried.append(plan_digest(longer))
    reduction.save()


def _replay(reduction: StoredReduction, plan: Plan) -> Attempt:
    attempt = try_plan(plan, reduction.failure)
    reduction.trials.append({"faults": attempt.injected, "failed": attempt.shows_failure})
    return attempt


def _with_long_wait(plan: Plan) -> Plan:
    return with_wait(plan, LONG_WAIT_S).with_quotas({"cpu": LONG_WAIT_CPU_S})
