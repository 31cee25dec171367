# mypy: disallow-any-explicit
"""Decides by replays which faults a violation is blamed on.

Leaving out a fault shifts the timing of all that follows, so one replay that passes proves little. The few faults that
a search has left are therefore compared with their absence. Both kinds of replay are the same run until the first of
those faults is due, and then continue with other seeds. If a fault is innocent, they fail equally often.

A replay with a `doubt` is neither a failure nor a pass. It acquits no fault, and no fault is confirmed against it.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import count, islice
from typing import Protocol

from splitbrain.harness._explaining.story.steps import Story
from splitbrain.harness._explaining.trials import Lead, injecting, with_other_loads
from splitbrain.harness.contracts._documents.cause import Cause, Standing, Trial
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.running.planning.plan import Branch, Plan
from splitbrain.harness.running.planning.variations import with_faults

_CHANCE_MAX = 0.02
"""A cause is confirmed if chance would give its results at most this often (Fisher's exact test).

The fewest that suffice are four failures in four replays with the faults, and none in four without.
"""

_COMPARED_MAX = 4
"""Each fault adds a replay to every round. A larger set is rarely a cause, and mostly fails only by its timing."""

_FIRST_SEED = 2000
"""The seed of the first round. The search has selected among smaller ones, which are therefore no fair sample."""


class Replay(Protocol):
    """The result of a plan. Runs that were the same until their `branch` have the same `beginning`."""

    @property
    def plan(self) -> Plan: ...

    @property
    def failed(self) -> bool: ...

    @property
    def faults(self) -> Sequence[FaultDocument]: ...

    @property
    def injected(self) -> list[str]: ...

    @property
    def beginning(self) -> int: ...

    @property
    def doubt(self) -> str: ...


Replays = Callable[[Iterable[Plan]], Iterable[Replay]]
"""Yields the results of plans in order. It omits runs that end in an error, and ends with the budget."""


@dataclass(frozen=True, slots=True)
class Effort:
    """The most replays of the search and the most rounds of the comparison, and the fewest replays without faults."""

    search: int
    rounds: int
    without_faults: int


QUICK = Effort(search=10, rounds=6, without_faults=3)
"""Without a suspect, it finds one of the 8 nearest faults. It confirms a fault that fails in 5 rounds of 6."""


def untested_cause(story: Story) -> Cause:
    """Returns what can be said without a replay: the story's suspects stay suspected."""
    return {"standing": "suspected" if story.suspects else "unknown", "faults": list(story.suspects), "trials": []}


def is_settled(cause: Cause) -> bool:
    return cause["standing"] in ("confirmed", "no-fault")


def replays_in_words(cause: Cause) -> str:
    """Returns the results of the replays that support a cause, in clauses. The text is empty if there are none."""
    clauses = [_decided_in_words(cause), *(() if is_settled(cause) else _doubts_in_words(cause))]
    return "; ".join(filter(None, clauses))


def _doubts_in_words(cause: Cause) -> Iterator[str]:
    doubted = Counter((not trial["faults"], trial["doubt"]) for trial in cause["trials"] if "doubt" in trial)
    for (is_without_faults, doubt), number in doubted.items():
        yield f"{_replays(number)} {'without faults' if is_without_faults else 'with some of the faults'} {doubt}"


def _decided_in_words(cause: Cause) -> str:
    blamed = set(cause["faults"])
    decided = [trial for trial in cause["trials"] if "doubt" not in trial]
    with_all = [trial for trial in decided if set(trial["faults"]) == blamed]
    with_fewer = [trial for trial in decided if set(trial["faults"]) < blamed]
    if not blamed:
        return f"{_share(with_all)} without faults failed" if with_all else ""
    if not with_all:
        return f"{_share(with_fewer)} with fewer faults failed" if with_fewer else ""
    clause = f"{_share(with_all)} with only {' and '.join(cause['faults'])} failed"
    fewer = "without it" if len(blamed) == 1 else "with fewer faults"
    return f"{clause}, and {_share(with_fewer)} {fewer}" if with_fewer else clause


def _share(trials: Sequence[Trial]) -> str:
    failed = sum(trial["failed"] for trial in trials)
    return f"{failed} of {_replays(len(trials))}"


def _replays(number: int) -> str:
    return f"{number} {'replay' if number == 1 else 'replays'}"


def firmer(old: Cause, new: Cause) -> Cause:
    """Returns the better supported cause. A failure without faults is a proof, which no other replay can undo.

    `new` has begun with the suspects of `old`. If it lacks one, a replay has failed without that fault.
    """
    if not is_settled(old) and new["trials"] and not set(old["faults"]) <= set(new["faults"]):
        return new

    def support(cause: Cause) -> tuple[bool, bool, int]:
        return cause["standing"] == "no-fault", cause["standing"] == "confirmed", len(cause["trials"])

    return max(new, old, key=support)


class CauseTest:
    """The experiments on the faults of one violation. `cause` is valid at any time, also after an interrupt.

    `plan` is the failing plan with the fewest faults so far, and `faults` are those that its run had.
    """

    def __init__(self, plan: Plan, lead: Lead, effort: Effort) -> None:
        self.plan, self.faults = plan, lead.faults
        self.stage = "starting"
        self.lead, self._effort = lead, effort
        self._trials: list[Trial] = []
        self._searched: set[str] = set()
        self._seeds = count(_FIRST_SEED)
        self._has_recurred = self._is_confirmed = False

    @property
    def needed(self) -> list[str]:
        return [fault["id"] for fault in self.faults]

    @property
    def cause(self) -> Cause:
        """A fault that the story does not suspect is blamed only once the failure has followed it with another seed."""
        blamed = [id for id in self.lead.suspects if id in self.needed]
        if self._has_recurred:
            blamed += [id for id in self.needed if id not in blamed]
        blamed = blamed or list(self.lead.own_suspects or ())
        standing: Standing = "confirmed" if self._is_confirmed else "suspected" if blamed else "unknown"
        if not self.faults and self.lead.own_suspects is None:
            standing = "no-fault"
        return {"standing": standing, "faults": blamed, "trials": list(self._trials)}

    def run(self, replays: Replays) -> None:
        self._replays = replays
        if self.faults:
            self._search()
        compared = None
        while self.needed != compared and 0 < len(self.faults) <= _COMPARED_MAX:
            compared = self.needed
            self._compare(self._branch_s())
        if self.faults:
            self._try_without_faults()

    def _search(self) -> None:
        self.stage = "searching for the necessary faults"
        self._first_failing(self.lead.plans(self.plan))
        self.lead.remove_faults(self.plan, self.needed, self._first_failing)
        if len(self.faults) > _COMPARED_MAX:
            self.lead.remove_faults(self.plan, self.needed, self._first_failing_with_other_loads)

    def _first_failing_with_other_loads(self, plans: Iterable[Plan]) -> tuple[Plan, Sequence[str]] | None:
        return self._first_failing(variant for plan in plans for variant in with_other_loads(plan))

    def _first_failing(self, plans: Iterable[Plan]) -> tuple[Plan, Sequence[str]] | None:
        """See `Failing`. A plan is not tried twice, and none once the search has had its replays."""
        untried = (plan for plan in plans if _text(plan) not in self._searched)
        for replay in self._results(islice(untried, self._effort.search - len(self._searched))):
            self._searched.add(_text(replay.plan))
            if _has_failed(replay):
                self.plan, self.faults = replay.plan, _injected(replay)
                return replay.plan, replay.injected
        return None

    def _branch_s(self) -> float:
        """Returns the time until which the compared replays are the same run. A real cluster repeats nothing."""
        first_ns = min(fault["injected_at_ns"] for fault in self.faults)
        return math.floor(first_ns / 1e6) / 1e3 if self.plan.cluster.name == "sim" else 0.0

    def _compare(self, branch_s: float) -> None:
        """Runs rounds of one replay without each fault and one with all. It ends if a fault proves to be needless."""
        needed, rounds_max = self.needed, self._effort.rounds
        self.stage = f"with and without {listed(needed)}"
        self._has_recurred = False
        subsets = [[id for id in needed if id != left_out] for left_out in needed]
        variants = [injecting(self.plan, ids) for ids in (*subsets, needed)]
        failures = 0
        for rounds in range(1, rounds_max + 1):
            seed = next(self._seeds)
            replays = list(self._results(_continued(plan, branch_s, seed) for plan in variants))
            if self.needed != needed or len(replays) < len(variants):
                return
            if any(replay.failed or replay.doubt for replay in replays[:-1]):
                return
            if branch_s and len({replay.beginning for replay in replays}) > 1:
                self._compare(0.0)  # the replay with all faults might owe its failure to a lucky beginning
                return
            failures += replays[-1].failed and set(replays[-1].injected) == set(needed)
            self._has_recurred = failures > 0
            if _chance(failures, rounds) <= _CHANCE_MAX:
                self._is_confirmed = self.plan.cluster.name == "sim"
                return
            if _chance(failures + rounds_max - rounds, rounds_max) > _CHANCE_MAX:
                return

    def _try_without_faults(self) -> None:
        self.stage = "without faults"
        missing = self._effort.without_faults - sum(not trial["faults"] for trial in self._trials)
        plan = with_faults(self.plan, [])
        for replay in self._results([_continued(plan, 0.0, next(self._seeds)) for _ in range(missing)]):
            if _has_failed(replay):
                return

    def _results(self, plans: Iterable[Plan]) -> Iterator[Replay]:
        """Yields the results of plans, and keeps each that fails with fewer faults."""
        for replay in self._replays(plans):
            self._trials.append(_trial(replay))
            if _has_failed(replay) and len(replay.injected) < len(self.faults):
                self.plan, self.faults = replay.plan, _injected(replay)
                self._has_recurred = self._is_confirmed = False
            yield replay


def _has_failed(replay: Replay) -> bool:
    return replay.failed and not replay.doubt


def _trial(replay: Replay) -> Trial:
    trial: Trial = {"faults": replay.injected, "failed": _has_failed(replay)}
    if replay.doubt:
        trial["doubt"] = replay.doubt
    return trial


def _text(plan: Plan) -> str:
    return repr(plan.model_dump())


def _injected(replay: Replay) -> list[FaultDocument]:
    return [fault for fault in replay.faults if fault["id"] in replay.injected]


def _continued(plan: Plan, branch_s: float, seed: int) -> Plan:
    """Returns a plan that has another seed from a time on."""
    if branch_s:
        return plan.model_copy(update={"branch": Branch(at=branch_s, load_seed=seed)})
    return plan.model_copy(update={"branch": None, "load_seed": seed})


def _chance(failures: int, rounds: int) -> float:
    """Returns the probability that all failures among two replays a round fall to the one with the fault."""
    return math.comb(rounds, failures) / math.comb(2 * rounds, failures)
