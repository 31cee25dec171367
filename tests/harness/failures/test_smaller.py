"""`shrink` makes a plan as small as its failure allows, on made-up systems whose failures have known needs."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

import pytest

from splitbrain.harness.batch.attempts import Attempt
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.failures.failing_run import FailingRun, keys_of
from splitbrain.harness.failures.reduction import Reduction
from splitbrain.harness.plans.plan import Plan
from tests.harness.failures.test_reduction import FAILURE, System, faults_of, needing, plan_with, reduction_of

pytestmark = pytest.mark.system

PLAN = plan_with(6)


def shrunk(system: System, reduction: Reduction | None = None, tries: int = 2000, clients: int | None = None) -> Plan:
    reduction = reduction or reduction_of(PLAN)
    reduction.shrink(system, lambda _share: True, tries, clients, lambda _attempt: None)
    return reduction.smallest.plan


def ids_of(plan: Plan) -> list[str]:
    return [fault["id"] for fault in faults_of(plan)]


def size_of(plan: Plan) -> tuple[int, int, int | None]:
    return plan.nodes, plan.concurrency, keys_of(plan)


def test_only_what_the_failure_needs_is_left() -> None:
    def fails(plan: Plan, ids: Sequence[str]) -> bool:
        return {"kill-1", "clock-2"} <= set(ids) and plan.nodes >= 3 and plan.concurrency >= 2 and keys_of(plan) >= 2

    system = System(fails)
    plan = shrunk(system)
    assert (ids_of(plan), size_of(plan)) == (["kill-1", "clock-2"], (3, 2, 2))
    assert len({plan.to_yaml() for plan in system.plans}) == len(system.plans)


def test_a_failure_that_needs_no_fault_has_none() -> None:
    plan = shrunk(needing())
    assert (plan.families, plan.time, plan.nodes) == ([], 1.0, 1)


def test_an_extension_is_replaced_by_a_fixed_duration() -> None:
    extended = plan_with(0).model_copy(update={"extend": 10})
    recorded = FailingRun(extended, [], load_s=10, violated_s=10)
    plan = shrunk(System(lambda plan, _: plan.time + plan.extend >= 7), Reduction(FAILURE, recorded))
    assert plan.extend == 0 and 7 <= plan.time < 8.5


def test_more_faults_than_the_first_stage_can_find_are_reduced() -> None:
    guilty = ["pause-1", "clock-1", "kill-2", "pause-2", "kill-3", "clock-3"]
    reduction = reduction_of(plan_with(9))
    shrunk(needing(*guilty), reduction)
    assert reduction.smallest.ids == guilty


@pytest.mark.parametrize("tries", [1, 5, 20])
def test_it_ends_with_its_tries(tries: int) -> None:
    system, reduction = System(lambda plan, ids: "kill-2" in ids and plan.nodes == 5), reduction_of(PLAN)
    shrunk(system, reduction, tries)
    assert (len(system.plans), reduction.was_cut_short) == (tries, True)
    assert "kill-2" in reduction.smallest.ids


def test_a_failure_that_needs_luck_is_found_with_another_load() -> None:
    plan = shrunk(System(lambda plan, _: plan.nodes == 5 or plan.load_seed == 109))
    assert (plan.nodes, plan.load_seed) == (1, 109)


def test_a_failure_that_any_fault_can_cause_by_luck_is_found_in_a_short_run() -> None:
    reduction = reduction_of(plan_with(9))
    shrunk(System(lambda plan, ids: len(ids) == 9 or (bool(ids) and plan.load_seed == 140)), reduction)
    assert reduction.smallest.ids == ["kill-1"]


def test_a_race_is_looked_for_with_as_few_clients_as_asked() -> None:
    racy = System(lambda plan, _: plan.concurrency == 10 or (plan.concurrency, plan.load_seed) == (2, 140))
    assert (shrunk(racy).concurrency, shrunk(racy, clients=2).concurrency) == (10, 2)


def test_real_runs_are_repeated() -> None:
    rare = System(lambda plan, ids: "kill-2" in ids and rare.plans.count(plan) == 3)
    reduction = reduction_of(PLAN)
    reduction.repeats = 3
    shrunk(rare, reduction, tries=100)
    assert reduction.smallest.ids == ["kill-2"]


def test_a_claim_about_availability_keeps_its_load_and_its_nodes() -> None:
    failure = KnownFailure("available", {"availability": {"min": 0.9}})
    plan = shrunk(needing("kill-1"), reduction_of(PLAN, failure))
    assert (ids_of(plan), plan.time, size_of(plan)) == (["kill-1"], PLAN.time, size_of(PLAN))


def test_a_doubtful_failure_does_not_replace_the_recorded_one() -> None:
    system = System(lambda *_: True, doubt=lambda ids: "" if ids else "failed in another way")
    assert shrunk(system).families


def test_the_keys_stay_if_fewer_would_show_another_anomaly() -> None:
    class WithMixedUpReplies(System):
        def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
            for attempt in super().of(plans):
                anomaly = "stale-read" if keys_of(attempt.plan) == 1 else "unwritten-value"
                yield replace(attempt, anomalies=frozenset([anomaly]))

    reduction = reduction_of(PLAN, replace(FAILURE, anomaly="unwritten-value"))
    assert keys_of(shrunk(WithMixedUpReplies(lambda *_: True), reduction)) == 2
