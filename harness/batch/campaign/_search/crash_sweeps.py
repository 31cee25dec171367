"""Continues the sweeps of a target until each known outcome of each crash point has been tried.

A sweep goes through its loads (`crash_loads`), and tries the outcomes anew with each size of value. It then replays
earlier runs up to the moments that no new load has reached again, and hits them there. Its heaviest load grows if the
lighter ones have caused no compaction.

A crash in the first start that leaves a node unable to serve would end every run before its load, and hide all other
defects. After one such run, the sweeps leave the first start out.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._recording.record import Run
from splitbrain.harness.batch.campaign._schedules.crash_points import CRASH_POINTS
from splitbrain.harness.batch.campaign._search import clients, sweeping
from splitbrain.harness.batch.campaign._search.candidates import Candidate
from splitbrain.harness.batch.campaign._search.crash_loads import CrashLoad
from splitbrain.harness.batch.campaign._search.drafting import Draft
from splitbrain.harness.batch.campaign._search.experiments import Disturbance, PlaceKind
from splitbrain.harness.batch.campaign._search.schedule import RandomSchedule
from splitbrain.harness.batch.campaign._search.value_sizes import HUNDREDS, MEGABYTES, PAGES, TENS, accepted_sizes
from splitbrain.harness.contracts._abilities.simulated_disks import FILLING
from splitbrain.harness.contracts._draws.outcomes import FAILED_CALL
from splitbrain.harness.contracts._draws.points import IN_FIRST_START, TRIGGER, is_in_start, shows_compaction
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_LOADS_MIN = 3
"""The least number of loads in a sweep. Without other values, they differ in their keys and their seeds."""

_FIRST_SIZES = {FAILED_CALL: HUNDREDS, FILLING: PAGES}
"""The values with which the sweeps of disk faults begin. The former takes turns with the sweep of crashes, which begins
with `TENS`. A short write needs a record that spans blocks."""

_YIELD_OF_A_REPLAY = 3
"""A replay tries its own outcome, and often one or two after it. A new load is better only if it tries more."""

_DEPARTURES_MAX = 3
"""How often a replay may be replayed in turn. Each departure adds all counts to the plan."""

_VAIN_RUNS_MAX = 2
"""The runs in a row without a new outcome after which a sweep is over: a new load, and a replay."""


def goes_first(candidate: Candidate) -> bool:
    """Returns whether a candidate is a sweep with which the search of a single server begins.

    Kills need none beside power losses, which leave their states too. An application that is tested through its API or
    by its own tests has more races than mistakes in its use of files.
    """
    (schedule, number), load = candidate.part, traits_of(candidate.draft.workload)
    if schedule != CRASH_POINTS or not load.has_clients or load.needs_preparation:
        return False
    return number == 0 or candidate.draft.faults[0].options.get("kinds") == FAILED_CALL


class _Original(NamedTuple):
    """A run that can be replayed."""

    plan: Plan
    part: int
    claims: list[str]


@dataclass(slots=True)
class _Progress:
    """The finished runs of one sweep.

    Attributes:
        load: The load of the next run.
        has_had_all_loads: Whether the sweep has had each size of value that the target accepts.
        latest_yield: The number of outcomes that the latest run was the first to try.
        hits_of_load: The hits of the runs that had `load` already.
    """

    runs: int = 0
    vain_runs: int = 0
    load: CrashLoad = field(default_factory=CrashLoad)
    has_had_all_loads: bool = False
    latest_yield: int = 0
    hits_of_load: Counter[Disturbance] = field(default_factory=Counter)
    known: set[Disturbance] = field(default_factory=set)
    is_over: bool = False


class CrashSweeps:
    """What the runs of the schedule `crash-points` have shown. Each part of that schedule is one sweep."""

    def __init__(self, profile: Profile) -> None:
        self._profile = profile
        self._hits: Counter[Disturbance] = Counter()
        self._originals: dict[Disturbance, _Original] = {}
        self._replayed: set[Disturbance] = set()
        self._progress: defaultdict[int, _Progress] = defaultdict(_Progress)
        self._omits_first_start = False

    def is_over(self, part: int) -> bool:
        """Returns whether a sweep has had each kind of load, and has tried all that it can. That never changes back."""
        return self._progress[part].is_over

    def abandon(self, candidate: Candidate) -> None:
        """Notes that a plan has no result. A sweep without results could never end by itself."""
        if candidate.part[0] == CRASH_POINTS:
            self._progress[candidate.part[1]].is_over = True

    def learn(self, run: Run, plan: Plan | None) -> None:
        """Counts a run. `plan` is None for a run of an earlier invocation, since which the system may have changed."""
        if run.schedule != CRASH_POINTS or run.attempt is None:
            return
        is_judged = run.verdict in (Verdict.PASS, Verdict.FAIL)
        of_points = [count for count in run.attempt.faults if count.disturbance.place.kind is PlaceKind.CRASH_POINT]
        hits = {count.disturbance: count.times if is_judged else 0 for count in of_points}
        self._count(self._progress[run.attempt.part], hits, run.workload)
        self._omits_first_start |= bool(hits) and all(is_in_start(outcome.place.name) for outcome in hits)
        if plan and run.verdict is Verdict.PASS and _departures(plan) < _DEPARTURES_MAX:
            for outcome in hits:
                self._originals.setdefault(outcome, _Original(plan, run.attempt.part, list(run.attempt.claims)))
        self._originals = {outcome: original for outcome, original in self._originals.items() if self._is_owed(outcome)}

    def draft_of(self, candidate: Candidate) -> Draft:
        """Returns the draft of any candidate. That of a sweep gets the values and keys that are due."""
        draft = candidate.draft
        if candidate.part[0] != CRASH_POINTS or not isinstance(draft.schedule, RandomSchedule):
            return draft
        load = self._load(candidate).applied_to(draft.schedule.load, self._size(candidate))
        return replace(draft, schedule=replace(draft.schedule, load=load))

    def plan(self, candidate: Candidate, fresh: Plan) -> Plan:
        """Returns the next plan of a sweep. `fresh` is the one with a new load."""
        progress = self._progress[candidate.part[1]]
        has_stalled = progress.has_had_all_loads and progress.latest_yield <= _YIELD_OF_A_REPLAY
        wanted = candidate.part[1], candidate.draft.workload, candidate.claims
        for outcome, original in self._originals.items() if has_stalled else ():
            if self._is_owed(outcome) and (original.part, original.plan.workload.name, original.claims) == wanted:
                self._replayed.add(outcome)
                return self._replay(original.plan, outcome)
        if self._needs_more_data(candidate):
            fresh = clients.overflowing_buffers(fresh)
        hits = self._hits_that_count(candidate)
        for nemesis in filter(sweeping.is_sweep_of_points, fresh.nemeses):
            fresh = sweeping.with_options(fresh, nemesis.name, trigger=self._continued_trigger(nemesis, hits))
        return fresh

    def _load(self, candidate: Candidate) -> CrashLoad:
        """Returns the load of a sweep's next run. Each unfinished run is presumed to exhaust its own."""
        progress = self._progress[candidate.part[1]]
        return progress.load._replace(step=progress.load.step + max(candidate.depth - progress.runs, 0))

    def _size(self, candidate: Candidate) -> int | None:
        """Returns the position in `SIZES` of the values of a sweep's next run, or None for integers."""
        sizes = accepted_sizes(self._profile, candidate.draft.workload)
        if not sizes:
            return None
        first = min(_FIRST_SIZES.get(candidate.draft.faults[0].options.get("kinds", ""), TENS), sizes[-1])
        return (first + self._load(candidate).step) % len(sizes)

    def _hits_that_count(self, candidate: Candidate) -> Mapping[Disturbance, int]:
        """Returns the hits that a run need not repeat. An outcome that was harmless may do harm with other values.

        The many outcomes of a start would use up the hits, and are not repeated. The heaviest load needs all of its
        hits for the compaction that it is to cause.
        """
        progress = self._progress[candidate.part[1]]
        if self._size(candidate) in (None, MEGABYTES) or progress.has_had_all_loads:
            return self._hits
        return {
            outcome: times if is_in_start(outcome.place.name) else progress.hits_of_load[outcome]
            for outcome, times in self._hits.items()
        }

    def _continued_trigger(self, sweep: PluginSpec, hits: Mapping[Disturbance, int]) -> dict[str, Any]:
        trigger = dict(sweep.options[TRIGGER])
        if tried := sweeping.point_rows(hits, sweep.name):
            trigger["tried"] = tried
        if self._omits_first_start:
            trigger["first_start"] = False
        return trigger

    def _needs_more_data(self, candidate: Candidate) -> bool:
        """Returns whether this is the first sweep's heaviest load, and the earlier ones have caused no compaction."""
        is_heaviest = candidate.part[1] == 0 and self._size(candidate) == MEGABYTES
        of_loads = [seen.place.name for seen in self._hits if not is_in_start(seen.place.name)]
        return is_heaviest and bool(of_loads) and not any(map(shows_compaction, of_loads))

    def _count(self, progress: _Progress, hits: dict[Disturbance, int], workload: str) -> None:
        progress.runs += 1
        progress.latest_yield = sum(1 for outcome, times in hits.items() if times and not self._hits[outcome])
        progress.known.update(hits)
        progress.hits_of_load.update(hits)
        self._hits.update(hits)
        if self._has_exhausted_load(progress, hits):
            progress.load = progress.load.after([outcome.place.name for outcome in hits])
            progress.hits_of_load.clear()
        loads = max(len(accepted_sizes(self._profile, workload)), _LOADS_MIN)
        progress.has_had_all_loads |= progress.load.step >= loads
        progress.vain_runs = 0 if progress.latest_yield or not progress.has_had_all_loads else progress.vain_runs + 1
        is_complete = progress.has_had_all_loads and all(self._hits[outcome] for outcome in progress.known)
        progress.is_over |= is_complete or not progress.known or progress.vain_runs >= _VAIN_RUNS_MAX

    def _has_exhausted_load(self, progress: _Progress, hits: Mapping[Disturbance, int]) -> bool:
        """Returns False if the latest run tried many new outcomes, and left some of a compaction untried.

        That says nothing in a first run, which is short and to which all outcomes are new.
        """
        is_productive = progress.runs > 1 and progress.latest_yield > _YIELD_OF_A_REPLAY
        untried = (outcome.place.name for outcome in hits if not self._hits[outcome])
        return not (is_productive and any(map(shows_compaction, untried)))

    def _is_owed(self, outcome: Disturbance) -> bool:
        """Returns whether an outcome needs a replay. Every run has a first start."""
        return not (self._hits[outcome] or outcome in self._replayed or outcome.place.name.endswith(IN_FIRST_START))

    def _replay(self, original: Plan, outcome: Disturbance) -> Plan:
        [trigger] = (nemesis.options[TRIGGER] for nemesis in original.nemeses if nemesis.name == outcome.family)
        departure = sweeping.point_of(outcome) | {"tried": sweeping.point_rows(self._hits, outcome.family)}
        departures = [*trigger.get("then", ()), departure]
        return sweeping.with_options(original, outcome.family, trigger=trigger | {"then": departures})


def _departures(plan: Plan) -> int:
    sweeps = filter(sweeping.is_sweep_of_points, plan.nemeses)
    return sum(len(sweep.options[TRIGGER].get("then", ())) for sweep in sweeps)
