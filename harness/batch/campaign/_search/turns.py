"""Decides which schedule gets the next run of a target, and with which of its drafts. The order has no weights."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from itertools import groupby
from typing import NamedTuple

from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._schedules.sweeps import RARE_REQUESTS, SWEEP
from splitbrain.harness.batch.campaign._search.candidates import Candidate, Candidates, Part, claimed_families
from splitbrain.harness.batch.campaign._search.crash_sweeps import CrashSweeps, goes_first
from splitbrain.harness.batch.campaign._search.known_failures import KnownFailures
from splitbrain.harness.batch.campaign._search.ledger import Ledger
from splitbrain.harness.batch.campaign._search.owed_claims import OwedClaims
from splitbrain.harness.batch.campaign._search.rare_requests import RareRequests
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.running.planning.plan import Plan

_FIRST_SWEEP_RUNS = 4
"""The runs that the first open sweep gets before the others have their turns: one for each size of value."""

_RUNS_PER_RETRY = 100
"""A schedule that is set aside still gets one in so many runs, because chance or another load may change its result."""


class _Rank(NamedTuple):
    """The place of a candidate in the order. The first field that differs decides, and the lower value goes first."""

    checks_no_owed_claim: bool
    lacks_wanted_family: bool
    is_set_aside: bool
    is_no_first_main_run: bool
    is_out_of_turn: bool
    has_nothing_new: bool
    time_of_schedule: float
    time_of_part: float
    cost: float
    part: Part


class Turns:
    """The state of the search of one target. `named` are the fault families without which it cannot pass."""

    def __init__(
        self, space: SearchSpace, profile: Profile, owed: OwedClaims, named: Collection[str], only: str | None
    ) -> None:
        self.candidates = Candidates(space, profile)
        self.ledger = Ledger()
        self.owed = owed
        self.failures = KnownFailures()
        self.rare = RareRequests()
        self.crashes = CrashSweeps(profile)
        self._named = frozenset(named)
        self._has_power_losses = "power" in claimed_families(space)
        self._parts = [part for part in self.candidates.parts if only in (None, part[0])]
        if not self._parts:
            raise ValueError(f"no schedule called {only!r} suits {space.target.name}")
        self._first_sweeps = [
            part
            for part in self._parts
            if self.candidates.is_single_server and any(map(goes_first, self.candidates.first[part]))
        ]

    def count_first_run(self, run: Run) -> None:
        """Uses the result of a run that came before the search, so that the search begins with other schedules."""
        assert run.attempt is not None, "a first run that searches has its experiments"
        self.ledger.begin(run.schedule, run.workload, run.attempt)
        self.settle(run, None)

    def settle(self, run: Run, plan: Plan | None) -> None:
        """Uses the result of a run. `plan` is None for a run of an earlier invocation."""
        self.ledger.settle(run)
        self.rare.learn(run, plan)
        self.crashes.learn(run, plan)
        for sweep in (self.candidates.first[part][0] for part in self.open_sweeps()):
            if self.ledger.had_no_effect(sweep.part, sweep.essential_families):
                self.crashes.abandon(sweep)

    def open_sweeps(self) -> list[Part]:
        """Returns the sweeps of crash points that go before other schedules."""
        return [part for part in self._first_sweeps if not self.crashes.is_over(part[1])]

    def ranked(self, families: Collection[str], sweep_period: int) -> Iterator[Candidate]:
        """Yields the best candidate of each schedule. The first is the one to choose, if its run fits the budget."""
        runs = self.ledger.runs_of_part
        candidates = {part: self.candidates.of(part, runs[part]) for part in self._parts}
        time_of_part = {part: runs[part] * own[0].cost for part, own in candidates.items()}
        time_of_schedule = defaultdict[str, float](float)
        for (name, _), time_s in time_of_part.items():
            time_of_schedule[name] += time_s
        owed, in_turn = self.owed.claims(), self._parts_in_turn(time_of_schedule, sweep_period)
        wanted_families = families or self._owed_families()
        unbegun_main = self._unbegun_main_schedules()

        def rank(candidate: Candidate) -> _Rank:
            return _Rank(
                checks_no_owed_claim=not candidate.checks_any(owed),
                lacks_wanted_family=candidate.own_families.isdisjoint(wanted_families),
                is_set_aside=self._is_set_aside(candidate),
                is_no_first_main_run=candidate.part[0] not in unbegun_main,
                is_out_of_turn=candidate.part not in in_turn,
                has_nothing_new=not self._is_new(candidate),
                time_of_schedule=time_of_schedule[candidate.part[0]],
                time_of_part=time_of_part[candidate.part],
                cost=candidate.cost,
                part=candidate.part,
            )

        ranks = [(rank(candidate), candidate) for own in candidates.values() for candidate in own]
        ranks.sort(key=lambda ranked: ranked[0])
        offered: set[Part] = set()
        for shared_rank, equals in groupby(ranks, key=lambda ranked: ranked[0]):
            if shared_rank.part not in offered:
                offered.add(shared_rank.part)
                yield min((candidate for _, candidate in equals), key=self._rank_among_drafts)

    def _owed_families(self) -> Collection[str]:
        """Returns the named fault families at which no run has aimed.

        They wait for the owed claims, because a fault that is too short to judge a claim would use up its tries.
        """
        return () if self.owed.claims() else self._named - self.ledger.runs_of_family.keys()

    def _unbegun_main_schedules(self) -> set[str]:
        """Returns the names of the main schedules that have had no run. They wait for the open sweeps."""
        return set() if self.open_sweeps() else self.candidates.main_names - self.ledger.runs_of_schedule.keys()

    def _parts_in_turn(self, time_of_schedule: Mapping[str, float], sweep_period: int) -> list[Part]:
        """Returns the main schedules or all others, whichever have used less time."""
        if sweeps := self.open_sweeps():
            return self._parts_beside(sweeps, sweep_period)
        main_time_s = sum(time_s for name, time_s in time_of_schedule.items() if name in self.candidates.main_names)
        is_main_turn = 2 * main_time_s <= sum(time_of_schedule.values())
        return [part for part in self._parts if (part[0] in self.candidates.main_names) == is_main_turn]

    def _parts_beside(self, sweeps: list[Part], sweep_period: int) -> list[Part]:
        """Returns an open sweep for one run in every `sweep_period`, and otherwise the other schedules.

        The first run of each further sweep counts as one of the others, so that the first sweep gets to all its loads.
        """
        runs = self.ledger.runs_of_part
        if self.ledger.runs_of_schedule.total() % sweep_period == 0:
            return [sweeps[0] if runs[sweeps[0]] < _FIRST_SWEEP_RUNS else min(sweeps, key=runs.__getitem__)]
        unbegun = [part for part in sweeps[1:] if not runs[part]]
        return unbegun[:1] or [part for part in self._parts if part not in sweeps]

    def _is_set_aside(self, candidate: Candidate) -> bool:
        """Returns whether a run would most likely repeat a failure, or its schedule has run and has shown no effect.

        An open sweep goes on after a failure, because its next run hits other crash points.
        """
        part, ledger = candidate.part, self.ledger
        if part[0] == RARE_REQUESTS and not self._has_rare_requests(candidate):
            return True
        may_lack_effect = ledger.awaits_first_result(part) or ledger.had_no_effect(part, candidate.essential_families)
        repeats_failure = self.failures.expects_failure(candidate.draft.workload, candidate.draft.families)
        if not (may_lack_effect or repeats_failure) or part in self.open_sweeps():
            return False
        is_retry_due = (ledger.runs_of_part[part] + 1) * _RUNS_PER_RETRY <= ledger.runs_of_schedule.total()
        return not is_retry_due

    def _is_new(self, candidate: Candidate) -> bool:
        """Returns whether a run is the first with one of its fault families, or the first to hit rare requests.

        Kills wait for the first power loss, which kills the processes too, and also takes their unsynced data.
        """
        if candidate.part[0] == RARE_REQUESTS:
            return not candidate.depth
        awaits_power_loss = self._has_power_losses and "power" not in self.ledger.runs_of_family
        waiting = {"kill"} if awaits_power_loss else set()
        return bool(candidate.own_families - waiting - self.ledger.runs_of_family.keys())

    def _has_rare_requests(self, candidate: Candidate) -> bool:
        return bool(self.ledger.runs_of_schedule[SWEEP]) and self.rare.has_untried(candidate)

    def _rank_among_drafts(self, candidate: Candidate) -> tuple[int, int, float]:
        """Prefers the least-tried experiment. A draft with one shortfall gets half as many runs as a complete one."""
        workload = candidate.draft.workload
        tries = self.ledger.fewest_tries(workload, candidate.claims, candidate.own_aims)
        exposure = self.ledger.exposure(workload, candidate.own_families)
        return (1 + tries) * (1 + candidate.shortfalls), exposure, candidate.lot
