# mypy: disallow-any-explicit
"""The passes of a reduction. Each proposes smaller plans, and `Reduction` decides which of them it accepts."""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice

from splitbrain.harness.explaining.cause import FEW_FAULTS
from splitbrain.harness.failures.conditions import noise_in, without_conditions
from splitbrain.harness.failures.failing_run import (
    FailingRun,
    Replays,
    keys_of,
    with_drawn_load,
    with_keys,
    with_other_loads,
    without_failover_waits,
)
from splitbrain.harness.failures.smaller_load import script_load, shrink_load
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.loads import forms_of
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.variations import grouped_by_hit, with_faults

# Searches for a run that fails with fewer faults and a shorter load.
#
# The search begins with exact replays. A run that keeps its first faults and drops the later ones is unchanged until
# then, so a bisection finds the last fault that the failure needs. If that fault does not suffice, it is kept, and the
# next bisection finds the one before it. Dropping an earlier fault shifts the timing of all that follows, and a failure
# may vanish by chance. The faults that were found therefore get several chances to fail alone.
#
# The load becomes a script first, which makes the replays cheap. A script may need a fault only because its steps were
# timed for it, so half of the chances have a drawn load.

_CHANCES = 2
"""The replays after which a set of faults counts as too small. More would multiply the cost of a long search."""

_CHANCES_OF_ONE = 4
"""The replays for a single fault. Most failures need only one, and finding it ends the search."""

_LAST_CHANCES = 10
"""The replays before a fault is kept for good. They miss a failure of one run in four once in eighteen searches."""

_AFTER_THE_WRITE = (1, 2, 0, -1)
"""The number of faults after a write that its loss needs, the likeliest first. The second of two interrupts a recovery.

Two replays then replace a bisection, in which each may restart a program dozens of times.
"""


class FaultSearch:
    """Finds the fewest faults of a failure. Unless it `may_shorten` the load, every replay has the recorded length."""

    def __init__(self, replays: Replays, *, may_shorten: bool) -> None:
        self._replays = replays
        self._may_shorten = may_shorten

    def run(self) -> None:
        run = self._replays.smallest
        if run.faults:
            self._replays.find_smaller([run.with_first_faults(0)])
        if self._may_shorten:
            script_load(self._replays)
        self._drop_later_faults()
        self._drop_earlier_faults()
        self._drop_single_faults()
        self._drop_triggers()
        if (plan := self._replays.smallest.plan).failover_waits:
            self._replays.find_smaller([without_failover_waits(plan, 0)])
        if self._may_shorten:
            self._end_load_early()
        self._drop_noise()

    def drop_family(self, family: str) -> bool:
        """Searches harder for a run without a type of fault that the failure is known not to need."""
        others = [fault["id"] for fault in self._replays.smallest.faults if fault["family"] != family]
        return self._replays.find_smaller(self._chances(others, _LAST_CHANCES))

    def _drop_later_faults(self) -> None:
        """Bisects for the fewest first faults with which the run fails."""
        passing, likely = 0, self._likely_counts()
        while (failing := len(self._replays.smallest.ids_before_violation)) - passing > 1:
            middle = next((count for count in likely if passing < count < failing), (passing + failing) // 2)
            if not self._replays.find_smaller([self._with_first_faults(middle)]):
                passing = middle
        if failing < len(self._replays.smallest.faults):
            self._replays.find_smaller([self._with_first_faults(failing)])

    def _likely_counts(self) -> list[int]:
        """Returns the numbers of first faults that end near the last write of the proof, the likeliest first."""
        load = self._replays.sent_load()
        writes_s = [sent.step.at for sent in load.operations if sent.is_proof and not sent.is_read] if load else []
        if not (load and writes_s):
            return []
        written_ns = (load.began_s + max(writes_s)) * 1e9
        before = sum(fault["start_ns"] <= written_ns for fault in self._replays.smallest.faults)
        return [before + offset for offset in _AFTER_THE_WRITE]

    def _with_first_faults(self, count: int) -> Plan:
        run = self._replays.smallest
        plan = run.with_first_faults(count)
        return run.ending_at(plan, run.end_of_first_faults_s(count)) if self._may_shorten else plan

    def _drop_earlier_faults(self) -> None:
        """Collects the necessary faults from the last one backwards, until they fail without the others.

        The preceding fault gets a chance before each bisection, because its replays have few faults, and are cheap.
        """
        run = self._replays.smallest
        if not run.faults:
            return
        *earlier, last = run.ids_before_violation or run.ids
        kept = [last]
        while len(kept) < len(self._replays.smallest.faults) and len(kept) <= FEW_FAULTS:
            chances = _CHANCES_OF_ONE if len(kept) == 1 else _CHANCES
            if self._replays.find_smaller(self._chances(kept, chances)) or not earlier:
                return
            if earlier[1:] and self._replays.find_smaller(self._chances([earlier[-1], *kept], _CHANCES)):
                return
            *earlier, previous = self._fewest_first(earlier, kept)
            kept.insert(0, previous)

    def _fewest_first(self, earlier: list[str], kept: Sequence[str]) -> list[str]:
        """Bisects for the fewest of the `earlier` faults, from the first on, with which the `kept` ones fail."""
        passing, failing = 0, len(earlier)
        while failing - passing > 1:
            middle = (passing + failing) // 2
            if self._replays.find_smaller([self._replays.smallest.selecting([*earlier[:middle], *kept])]):
                failing = middle
            else:
                passing = middle
        return earlier[:failing]

    def _drop_single_faults(self) -> None:
        """A bisection keeps a fault that has only prolonged the load, or whose absence has spoiled the timing.

        The later comparison leaves out whole types of fault. For a fault that another of its type follows, this is
        therefore the only test.
        """
        ids = self._replays.smallest.ids
        for id in reversed(ids) if len(ids) <= FEW_FAULTS + 1 else ():
            left = self._replays.smallest.ids
            if id in left and len(left) > 1:
                later_families = map(family_of, left[left.index(id) + 1 :])
                chances = _LAST_CHANCES if family_of(id) in later_families else _CHANCES
                self._replays.find_smaller(self._chances([other for other in left if other != id], chances))

    def _chances(self, ids: Sequence[str], number: int) -> list[Plan]:
        """Returns plans with some of the faults. The load ends early or as before, and then has other seeds.

        A script loses its failure by chance far less often, so half as many plans suffice.
        """
        run = self._replays.smallest
        whole = run.with_only(ids)
        forms = [whole]
        if self._may_shorten and ids:
            short = run.ending_at(whole, run.end_of_faults_s(ids))
            whole = run.ending_at(whole, run.end_of_violation_s)
            forms = [short, whole] if short.time < whole.time else [whole]
        recorded = self._replays.recorded.plan
        drawn = with_other_loads([run.awaiting(with_drawn_load(form, recorded), ids) for form in forms], number)
        if whole.operations is None:
            return list(drawn)
        in_turns = chain.from_iterable(zip(with_other_loads([whole], number), drawn, strict=True))
        return list(islice(in_turns, max(number // 2, _CHANCES)))

    def _drop_triggers(self) -> None:
        """Tries each fault that waited for a crash point at a fixed time instead, so that no needless one is named."""
        run = self._replays.smallest
        for id in run.triggered_ids if len(run.faults) <= FEW_FAULTS else ():
            self._replays.find_smaller([self._replays.smallest.without_trigger(id)])

    def _drop_noise(self) -> None:
        """Tries the run without any noise, and then without each kind."""
        kinds = noise_in(self._replays.smallest.plan)
        for dropped in [kinds, *([kind] for kind in kinds)]:
            plan = self._replays.smallest.plan
            if (quieter := without_conditions(plan, dropped)) != plan:
                self._replays.find_smaller(with_other_loads([quieter], _CHANCES))

    def _end_load_early(self) -> None:
        run = self._replays.smallest
        ends_s = [run.end_of_first_faults_s(len(run.faults))] if run.faults or run.violated_s <= run.load_s else []
        ends_s += [run.end_of_faults_s(run.ids)]
        plans = [run.ending_at(run.plan, end_s) for end_s in sorted(ends_s)]
        self._replays.find_smaller(plan for plan in plans if plan.time < run.plan.time + run.plan.extend)


# The further passes of `shrink`, which cost too many replays for every failure.
#
# A smaller plan has another history, so a failure that depends on timing may vanish although its cause is still there.
# Each plan therefore gets several load seeds. Steps name their nodes, clients and keys, so a plan with fewer of those
# has a drawn load, which then becomes a script again.

_LOADS = (1, 4, 16)
"""The load seeds for each plan, in each round. The cheap rounds come first, because they make later runs shorter."""

_LOADS_OF_RACE = 64
"""The load seeds for a single plan that can fail only by luck. They find a failure of one run in twenty."""

_TRIES_FOR_STEPS = 64
"""The replays of a search for needless steps. They suffice to try each of the last twenty alone."""

_LOAD_S_MIN = 1.0

_SHARES_OF_LOAD = (0, 1 / 2, 3 / 4, 7 / 8, 1)
"""The steps of a bisection. The whole load is a smaller plan too, if it replaces an extension."""

_NODES, _CLIENTS, _KEYS = (1, 3, 5, 7), (1, 2, 3, 5), (1, 2, 5)

type Pass = Callable[[FailingRun], Iterable[Plan]]
"""Proposes plans that are smaller than that of a run, the smallest first."""


def search_thoroughly(replays: Replays, clients: int | None, *, may_shorten: bool) -> None:
    """Repeats each pass for as long as it succeeds. With `clients`, first looks for a race among that many."""
    plan = replays.smallest.plan
    if clients and clients < plan.concurrency:
        race = plan.model_copy(update={"concurrency": clients, "operations": None})
        replays.find_smaller(with_loads([race], _LOADS_OF_RACE))
    for loads in _LOADS:
        for propose in _PASSES:
            while replays.find_smaller(with_loads(propose(replays.smallest), loads)):
                pass
        replays.find_smaller(with_loads(_first_faults(replays.smallest), _LOADS_OF_RACE))
        if may_shorten:
            shrink_load(replays, _TRIES_FOR_STEPS)


def with_loads(plans: Iterable[Plan], loads: int) -> Iterator[Plan]:
    """Yields each plan with a number of load seeds, its own first."""
    for plan in plans:
        yield from with_other_loads([plan], loads)


def _shorter_load(run: FailingRun) -> Iterator[Plan]:
    plans = (run.ending_at(run.plan, max(share * run.load_s, _LOAD_S_MIN)) for share in _SHARES_OF_LOAD)
    return (plan for plan in plans if plan.time < run.plan.time + run.plan.extend)


def _fewer_faults(run: FailingRun) -> Iterator[Plan]:
    return (with_faults(run.plan, ids) for ids in _without_parts(grouped_by_hit(run.plan, run.ids)))


def _first_faults(run: FailingRun) -> Iterator[Plan]:
    """A failure that seems to need many faults probably needs luck instead. Short runs are the cheapest way to it."""
    if len(run.faults) > FEW_FAULTS:
        yield run.ending_at(run.with_first_faults(FEW_FAULTS), run.end_of_faults_s(run.ids[:FEW_FAULTS]))


def _fewer_statements(run: FailingRun) -> Iterator[Plan]:
    forms = forms_of(run.plan, resolve(run.plan).target)
    return (run.plan.model_copy(update={"statements": kept}) for kept in _without_parts(forms))


def _fewer_nodes(run: FailingRun) -> Iterator[Plan]:
    sizes = () if run.plan.regions else _NODES  # a layout names every node
    return (run.plan.model_copy(update={"nodes": n, "operations": None}) for n in sizes if n < run.plan.nodes)


def _fewer_clients(run: FailingRun) -> Iterator[Plan]:
    fewer = (clients for clients in _CLIENTS if clients < run.plan.concurrency)
    return (run.plan.model_copy(update={"concurrency": clients, "operations": None}) for clients in fewer)


def _fewer_keys(run: FailingRun) -> Iterator[Plan]:
    most = (keys_of(run.plan) or 0) if run.plan.operations is None else 0
    return (with_keys(run.plan, keys) for keys in _KEYS if keys < most)


_PASSES: Sequence[Pass] = (_shorter_load, _fewer_faults, _fewer_statements, _fewer_nodes, _fewer_clients, _fewer_keys)


def _without_parts[T](items: Sequence[T]) -> Iterator[list[T]]:
    """Yields nothing of the items, then the items without each half, each quarter, and finally each single one.

    These are the complements of delta debugging (Zeller and Hildebrandt, IEEE TSE 28(2), 2002).
    """
    size = len(items)
    while size:
        yield from ([*items[:at], *items[at + size :]] for at in range(0, len(items), size))
        size = math.ceil(size / 2) if size > 1 else 0
