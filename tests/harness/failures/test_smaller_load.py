"""The reduction keeps only the operations that a failure needs."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.batch.attempts import Attempt, try_plan
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.sent_load import Sent, SentLoad
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.failures.reduction import Reduction, StoredReduction
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.operations import Step
from splitbrain.harness.plans.plan import Plan
from tests.harness.failures.test_reduction import System, faults_of, plan_with, reduction_of

PLAN = plan_with(1).model_copy(update={"time": 8.0, "value_size": 4096})
DRAWN = [Step(at=n / 10, node="n1", client=n % 2 + 1, f="write", key=n % 10, value=n + 1) for n in range(80)]
LOST = 706
"""The value of the proof, which the script has raised. Its write precedes the fault."""


class Store(System):
    """A drawn load fails after the kill, and a script if `needs` accepts its steps."""

    def __init__(self, needs: Callable[[Sequence[Step]], bool]) -> None:
        super().__init__(lambda plan, ids: bool(ids) and (plan.operations is None or needs(plan.operations)))

    def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        for attempt in super().of(plans):
            yield replace(attempt, load=load_of(attempt.plan.operations or DRAWN))


def load_of(steps: Sequence[Step]) -> SentLoad:
    operations = [Sent(step, False, step.value in (LOST, LOST - 700), []) for step in steps if not step.every]
    return SentLoad(operations, 20, frozenset(sent.step.key for sent in operations if sent.is_proof), 0, 0)


def reduced(system: System) -> Reduction:
    reduction = reduction_of(PLAN)
    reduction._load = load_of(DRAWN)
    reduction.run(system, lambda _share: True)
    return reduction


def with_values(*values: int) -> Store:
    return Store(lambda steps: set(values) <= {step.value for step in steps})


def test_one_write_on_one_key_is_left_and_variations_of_it_confirm_the_cause() -> None:
    reduction = reduced(with_values(LOST))
    plan = reduction.smallest.plan
    assert plan.model_dump()["operations"] == [{"at": "500ms", "node": "n1", "f": "write", "key": 0, "value": LOST}]
    assert (plan.workload.options["keys"], plan.concurrency, plan.value_size) == (1, plan.nodes, 0)
    reliable = reduction.rate.plan_of(PLAN)
    assert [step.is_endless for step in reliable.operations] == [True, False]
    assert (reliable.workload.options["keys"], reduction.cause["standing"]) == (20, "confirmed")


def test_a_needed_write_on_another_key_stays_at_its_time() -> None:
    steps = reduced(with_values(LOST, 703)).smallest.plan.operations
    assert [(step.at, step.value) for step in steps] == [(0.2, 703), (0.5, LOST)]


def test_needed_bulk_becomes_one_series() -> None:
    system = Store(lambda steps: sum(step.times or 1 for step in steps) > 22)
    series, proof = reduced(system).smallest.plan.operations
    assert (series.f, proof.value) == ("write", LOST) and 22 <= series.times < 44


def test_a_load_whose_script_passes_stays_drawn() -> None:
    reduction = reduced(Store(lambda _: False))
    assert (reduction.smallest.plan.operations, reduction.cause["standing"]) == (None, "confirmed")


class InProcess:
    unfinished = 0

    def __init__(self, failure: KnownFailure) -> None:
        self._failure = failure

    def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
        return (try_plan(plan, self._failure) for plan in plans)


@pytest.mark.system
@pytest.mark.parametrize(
    ("workload", "expect"),
    [("register", "linearizable"), ("append", "serializable"), ("lock", "linearizable"), ("log", "log")],
)
def test_a_real_failure_shrinks_to_a_script_that_the_correct_store_does_not_fail(
    workload: str, expect: str, tmp_path: Path
) -> None:
    fields: dict[str, Any] = {"workload": {"name": workload, "keys": 3, "rate": 60}, "expect": [expect]}
    fields |= {"script": [{"at": 2, "lasts": 0.1, "power": {"targets": "all", "loses": "all"}}]}
    fields |= {"nodes": 3, "time": 4, "settle": 1, "patience": 2, "seed": 1}
    broken = Plan.build(fields | {"target": {"name": "raft", "bug": "unsynced-promises"}})
    folder = execute(resolve(broken), tmp_path).folder
    failure = KnownFailure.of(folder, None, "explain")
    reduction = StoredReduction(folder, failure)
    reduction.run(InProcess(failure), lambda _share: True, ["faults", "load"])
    stored = Plan.build({}, folder.path / "shrunk.yaml")
    assert len(stored.operations) <= 20 and try_plan(stored, failure).failed
    correct = stored.model_copy(update={"target": Plan.build(fields | {"target": "raft"}).target})
    assert not try_plan(correct, failure).failed


def test_two_adjacent_faults_after_the_lost_write_need_no_bisection() -> None:
    write = Sent(Step(at=16.7, node="n1", f="write", key=0, value=1), is_read=False, is_proof=True, faults=[])
    load = SentLoad([write], proven_s=40, keys=frozenset([0]), began_s=0, probing_s=0)

    class WithLoad(System):
        def of(self, plans: Iterable[Plan]) -> Iterator[Attempt]:
            return (replace(attempt, load=load) for attempt in super().of(plans))

    system = WithLoad(lambda plan, ids: plan.operations is None and {"pause-6", "clock-6"} <= set(ids))
    reduction = reduction_of()
    reduction._load = load
    reduction.run(system, lambda _share: True, ["faults"])
    drawn = [len(faults_of(plan)) for plan in system.plans if plan.operations is None]
    assert [count for count in drawn if count > 2] == [17, 18]
    assert reduction.smallest.ids == ["pause-6", "clock-6"]
