"""The test of a cause, on made-up systems whose failures have a known probability."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from random import Random

import pytest

from splitbrain.harness._explaining.cause import QUICK, CauseTest, firmer, replays_in_words
from splitbrain.harness._explaining.trials import Lead
from splitbrain.harness.batch._known_failures.attempts import Attempt
from splitbrain.harness.batch._shrink import TryLimit, shrink
from splitbrain.harness.batch.explain.sentences import sentences
from splitbrain.harness.contracts._documents.cause import Cause
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts.faults import family_of
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.results.explanation import Explanation

SECOND = 10**9
PLAN = Plan.build({"target": "raft", "nemeses": ["kill", "partition", "clock"], "time": 120, "seed": 1})
IDS = [f"{family}-{number}" for number in range(1, 40) for family in ("kill", "partition", "clock")]

Fails = Callable[[Plan, Collection[str]], bool]


def fault(id: str) -> FaultDocument:
    """The faults begin a second apart."""
    start_ns = (IDS.index(id) + 1) * SECOND
    return {
        "id": id,
        "family": family_of(id),
        "status": "applied",
        "why": "",
        "injected_at_ns": start_ns,
        "start_ns": start_ns,
        "end_ns": start_ns + SECOND // 2,
        "healed_at_ns": start_ns + SECOND // 2,
        "draw": {},
        "resolved": {},
        "nodes": {},
        "ops": [],
    }


def lead(*suspects: str, seen_s: int = 6) -> Lead:
    others = [id for id in reversed(IDS[:seen_s]) if id not in suspects]
    return Lead(list(map(fault, IDS)), suspects, others, seen_s * SECOND, load_ns=(0, 120 * SECOND))


class System:
    """Runs plans, of which those fail that `fails` accepts with their faults."""

    def __init__(self, fails: Fails, beginning: Callable[[Plan], int] = lambda plan: 0) -> None:
        self._fails, self._beginning = fails, beginning
        self.plans: list[Plan] = []

    def replays(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        for plan in plans:
            self.plans.append(plan)
            listed = plan.faults or (IDS if plan.families else [])
            ids = [id for id in IDS[: int(plan.time)] if id in listed]
            failed = self._fails(plan, ids)
            verdict = Verdict.FAIL if failed else Verdict.PASS
            yield Attempt(plan, verdict, failed, faults=list(map(fault, ids)), beginning=self._beginning(plan))

    def failing(self, plans: Iterable[Plan]) -> tuple[Plan, Sequence[str]] | None:
        return next(((attempt.plan, attempt.injected) for attempt in self.replays(plans) if attempt.failed), None)


def needing(*guilty: str) -> System:
    return System(lambda _, ids: set(guilty) <= set(ids))


def by_chance(probability: float, seed: int) -> System:
    random = Random(seed)
    return System(lambda *_: random.random() < probability)


def cause_of(system: System, lead: Lead, plan: Plan = PLAN) -> Cause:
    test = CauseTest(plan, lead, QUICK)
    test.run(system.replays)
    return test.cause


def test_a_suspect_is_confirmed_by_ten_short_replays() -> None:
    system = needing("partition-2")
    cause = cause_of(system, lead("partition-2", "kill-1"))
    assert (cause["standing"], cause["faults"], len(cause["trials"])) == ("confirmed", ["partition-2"], 10)
    assert replays_in_words(cause) == "5 of 5 replays with only partition-2 failed, and 0 of 5 replays without it"
    assert {plan.time for plan in system.plans} == {7}
    assert {plan.branch.at for plan in system.plans if plan.branch} == {5}


def test_a_failure_without_faults_withdraws_the_blame_at_once() -> None:
    cause = cause_of(needing(), lead("partition-2"))
    assert cause == {"standing": "no-fault", "faults": [], "trials": [{"faults": [], "failed": True}]}


def test_one_passing_replay_does_not_convict_a_suspect() -> None:
    cause = cause_of(System(lambda plan, ids: bool(ids) or plan.branch is not None), lead("partition-2"))
    assert (cause["standing"], cause["faults"]) == ("no-fault", [])


def test_a_failure_that_never_recurs_with_another_seed_stays_suspected() -> None:
    system = System(lambda plan, ids: "partition-2" in ids and plan.branch is None)
    assert cause_of(system, lead("partition-2"))["standing"] == "suspected"
    assert cause_of(system, lead())["standing"] == "unknown", "only its timing connects the fault to the failure"


@pytest.mark.parametrize("guilty", [["clock-2"], ["partition-2", "clock-2"]])
def test_the_replays_overrule_and_complete_the_story(guilty: list[str]) -> None:
    cause = cause_of(needing(*guilty), lead("partition-2"))
    assert (cause["standing"], cause["faults"]) == ("confirmed", guilty)


def test_a_lucky_beginning_is_not_credited_to_a_fault() -> None:
    """The failure comes from the first seed's beginning, which the absence of the fault changes."""
    system = System(lambda plan, ids: bool(ids) and plan.load_seed is None, lambda plan: hash(tuple(plan.faults)))
    assert cause_of(system, lead("partition-2"))["standing"] == "suspected"


@pytest.mark.parametrize("probability", [0.2, 0.4, 0.6])
def test_a_failure_that_comes_by_chance_is_hardly_ever_blamed_on_a_fault(probability: float) -> None:
    """No number of replays can rule it out. At the worst probability, it happens to about one such failure in 200."""
    standings = Counter(cause_of(by_chance(probability, seed), lead("partition-2"))["standing"] for seed in range(100))
    assert standings["confirmed"] <= 1
    assert standings["no-fault"] >= 50


@pytest.mark.parametrize("replays", range(10))
def test_without_the_budget_a_cause_stays_suspected(replays: int) -> None:
    system, test = needing("partition-2"), CauseTest(PLAN, lead("partition-2"), QUICK)
    test.run(lambda plans: islice(system.replays(plans), replays - len(system.plans)))
    cause = test.cause
    assert (cause["standing"], cause["faults"], len(cause["trials"])) == ("suspected", ["partition-2"], replays)


def test_on_a_real_cluster_a_cause_stays_suspected() -> None:
    system, plan = needing("partition-2"), PLAN.model_copy(update={"cluster": PluginSpec(name="process")})
    assert cause_of(system, lead("partition-2"), plan)["standing"] == "suspected"
    assert not any(plan.branch for plan in system.plans)


@pytest.mark.parametrize("always_fails", [True, False])
def test_a_doubtful_replay_neither_acquits_nor_convicts(always_fails: bool) -> None:
    system = System(lambda _, ids: always_fails or bool(ids))
    test = CauseTest(PLAN, lead("partition-2"), QUICK)
    test.run(lambda plans: (replace(run, doubt="" if run.injected else "hung") for run in system.replays(plans)))
    assert (test.cause["standing"], test.cause["faults"]) == ("suspected", ["partition-2"])
    assert replays_in_words(test.cause) == "2 of 2 replays with only partition-2 failed; 3 replays without faults hung"


def test_the_faults_that_a_test_injects_itself_are_not_acquitted() -> None:
    cause = cause_of(needing(), replace(lead("partition-2"), own_suspects=["pause-1"]))
    assert (cause["standing"], cause["faults"]) == ("suspected", ["pause-1"])


def test_later_replays_do_not_undo_a_firmer_result() -> None:
    needless, confirmed = cause_of(needing(), lead()), cause_of(needing("kill-2"), lead("kill-2"))
    suspected: Cause = {"standing": "suspected", "faults": ["kill-2"], "trials": []}
    assert firmer(confirmed, suspected) == firmer(suspected, confirmed) == confirmed
    assert firmer(needless, confirmed) == firmer(confirmed, needless) == needless


def test_two_tries_of_shrink_leave_the_suspect_of_117_faults() -> None:
    smallest = shrink(PLAN, needing("kill-20").failing, TryLimit(2), lead=lead("kill-20", seen_s=60))
    assert (smallest.faults, smallest.families, smallest.time) == (["kill-20"], ["kill"], 61)


def test_a_loss_that_only_the_final_reads_show_is_cut_off_after_its_faults() -> None:
    late = replace(lead("kill-2"), seen_ns=125 * SECOND)
    smallest = shrink(PLAN, needing("kill-2").failing, TryLimit(2), lead=late)
    assert (smallest.faults, smallest.time) == (["kill-2"], 5.5)


def test_one_failure_without_a_suspect_outweighs_many_undecided_replays() -> None:
    old: Cause = {"standing": "suspected", "faults": ["kill-2"], "trials": 9 * [{"faults": [], "failed": False}]}
    new: Cause = {"standing": "unknown", "faults": [], "trials": [{"faults": ["clock-2"], "failed": True}]}
    assert firmer(old, new) == new


def test_explain_says_so_if_its_replays_speak_against_the_suspect() -> None:
    system, test = needing("kill-1"), CauseTest(PLAN, lead("partition-2"), QUICK)
    test.run(lambda plans: islice(system.replays(plans), 4 - len(system.plans)))
    told = sentences(Explanation(claim="held", injected=IDS, needed=test.needed, cause=test.cause), {})[0]
    assert told.startswith("The replays do not support the suspected cause")
    assert "0 of 3 replays with only partition-2 failed" in told
