# mypy: disallow-any-explicit
"""The plans that repeat a failed run with fewer faults. The test of a cause, `shrink` and `explain` all try these."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Protocol

from splitbrain.harness._explaining.ddmin import fewest_of
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts._load import own_faults
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import Status, family_of, phases, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline.history_entries import beginning_ns, moment_ns
from splitbrain.harness.running.planning._script.trimming import within_load
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.planning.variations import with_faults

_MARGIN_S = 1.0
"""A trial goes on for this long after the violation, which comes at another time once a fault is left out."""

_OTHER_LOADS = (100, 101)
"""The load seeds with which a set of faults gets further chances. Users and shrinking choose smaller ones."""


class Failing(Protocol):
    """A function that runs plans in order, and stops at the first plan that violates the claim.

    The function returns that plan and the ids of the injected faults, or None if no plan violates the claim.
    """

    def __call__(self, plans: Iterable[Plan]) -> tuple[Plan, Sequence[str]] | None: ...


@dataclass(frozen=True, slots=True)
class Lead:
    """Where the search for the faults of a violation begins.

    Attributes:
        faults: The faults that the plan has injected, in order.
        suspects: The IDs of those that the story suspects, best first.
        others: The IDs of the others that began before the violation, the likeliest first.
        seen_ns: The time of the violation.
        load_ns: The start and the end of the load.
        own_suspects: The suspects among the faults that a test has injected by itself, or None if it has injected none.
            No replay can leave those out.
    """

    faults: Sequence[FaultDocument]
    suspects: Sequence[str]
    others: Sequence[str]
    seen_ns: int
    load_ns: tuple[int, int]
    own_suspects: Sequence[str] | None = None

    @classmethod
    def of(cls, history: History, anomalies: Sequence[Anomaly], suspects: Sequence[str]) -> Lead:
        """Returns the lead to the first of some violations that follows the best suspect."""
        injected = injected_in(history)
        planned = {fault["id"]: fault for fault in own_faults.of_plan(injected)}
        own = {fault["id"] for fault in injected} - planned.keys()
        suspected = [id for id in suspects if id in planned]
        since_ns = planned[suspected[0]]["injected_at_ns"] if suspected else 0
        began_ns, seen_ns = _first_violation_ns(history, anomalies, since_ns)

        def distance_ns(id: str) -> int:
            return max(planned[id]["injected_at_ns"] - began_ns, began_ns - planned[id]["end_ns"], 0)

        earlier = (id for id, fault in planned.items() if fault["injected_at_ns"] <= seen_ns)
        nearest = sorted((id for id in earlier if id not in suspected), key=distance_ns)
        marks_ns = {phase: mark.time for phase, mark in phases(history).items()}
        return cls(
            faults=list(planned.values()),
            suspects=suspected,
            others=[id for id in _families_in_turn([*suspected, *nearest]) if id not in suspected],
            seen_ns=seen_ns,
            load_ns=(marks_ns.get("load", 0), marks_ns.get("heal", seen_ns)),
            own_suspects=[id for id in suspects if id in own] if own else None,
        )

    @property
    def _ranked(self) -> list[str]:
        return [*self.suspects, *self.others]

    def plans(self, plan: Plan) -> Iterator[Plan]:
        """Yields the recorded plan, cut off after the violation, with ever more of its faults.

        It has first none, then the best suspect, and then all suspects. From there on, their number doubles.
        """
        yield self._trial(plan, ())
        if len(self.suspects) > 1:
            yield self._trial(plan, self.suspects[:1])
        if self.suspects:
            yield (suspected := self._trial(plan, self.suspects))
            yield from with_other_loads(suspected)
        count = len(self.suspects)
        while count < len(self._ranked):
            count = max(2 * count, 1)
            yield self._trial(plan, self._ranked[:count])

    def cut_off(self, plan: Plan) -> Plan:
        """Returns the recorded plan with every fault that came before the violation."""
        return self._trial(plan, self._ranked)

    def remove_faults(self, plan: Plan, injected: Sequence[str], failing: Failing) -> None:
        """Tries a failing plan with ever fewer of its faults. The last plan that `failing` returns has the fewest."""

        def first_failing(subsets: Sequence[Sequence[str]]) -> Sequence[str] | None:
            nonlocal plan
            smaller = failing(self._trial(plan, subset) for subset in subsets)
            if smaller is None:
                return None
            plan, remaining = smaller
            return self._unlikeliest_first(remaining)

        if len(injected) > 1:
            fewest_of(self._unlikeliest_first(injected), first_failing)

    def _unlikeliest_first(self, ids: Sequence[str]) -> list[str]:
        ranks = {id: rank for rank, id in enumerate(self._ranked)}
        return sorted(ids, key=lambda id: ranks.get(id, len(ranks)), reverse=True)

    def _trial(self, plan: Plan, ids: Collection[str]) -> Plan:
        start_ns, end_ns = self.load_ns
        whole_s = max(plan.time, min((end_ns - start_ns) / 1e9, plan.time + plan.extend))
        needed_s = max(self._needed_ns(ids) - start_ns, 0) / 1e9 + _MARGIN_S
        starts_ns = {fault["id"]: fault["injected_at_ns"] for fault in self.faults}
        kept = with_faults(plan, sorted(ids, key=lambda id: starts_ns.get(id, end_ns)))
        return within_load(kept.model_copy(update={"time": round(min(whole_s, round(needed_s, 1)), 3), "extend": 0.0}))

    def _needed_ns(self, ids: Collection[str]) -> int:
        """Returns the time until which the load is needed. The final reads find damage, however early it was done."""
        if self.seen_ns <= self.load_ns[1]:
            return self.seen_ns
        ends_ns = (fault["end_ns"] for fault in self.faults if fault["id"] in (ids or self.suspects))
        return max(ends_ns, default=self.seen_ns)


def _first_violation_ns(history: History, anomalies: Sequence[Anomaly], since_ns: int) -> tuple[int, int]:
    """Returns when the first violation from a time on began and was seen. Without one, it is the whole run."""
    times_ns = [(beginning_ns(history, anomaly), moment_ns(history, anomaly)) for anomaly in anomalies]
    later_ns = [(began_ns, seen_ns) for began_ns, seen_ns in times_ns if seen_ns >= since_ns]
    end_ns = history.column("time")[-1] if len(history) else 0
    return min(later_ns, key=lambda times: times[1], default=(0, end_ns))


def _families_in_turn(ids: Sequence[str]) -> list[str]:
    """Orders faults so that each family's first comes before any second. Frequent faults would hide a rare one."""
    seen = Counter[str]()
    turns = {}
    for id in ids:
        seen[family_of(id)] += 1
        turns[id] = seen[family_of(id)]
    return sorted(ids, key=turns.__getitem__)


def injected_in(history: History) -> list[FaultDocument]:
    return [span.to_json() for span in spans(history) if span.status is not Status.SKIPPED]


def with_other_loads(plan: Plan) -> list[Plan]:
    return [plan.model_copy(update={"load_seed": seed}) for seed in _OTHER_LOADS]


def injecting(plan: Plan, ids: Sequence[str]) -> Plan:
    """Returns a plan that injects only some of its faults, and runs the same until the first other one is due.

    Unlike `with_faults`, it keeps every nemesis, because one that watches the requests changes a run from its start.
    """
    never_due = f"{plan.families[0]}-999999"  # an empty list would select every fault
    return plan.model_copy(update={"faults": list(ids) or [never_due]})
