"""A run in which few operations succeed does not pass, unless something explains the failures."""

from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Claim
from splitbrain.harness.history.operation import Type
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.verdicts import coverage
from splitbrain.harness.verdicts.judge import judge
from splitbrain.harness.verdicts.rule import Planned
from splitbrain.workloads.append import Append
from tests.support.histories import Script

USUAL = Planned(served_min=0.2)
MOVED = {"type": "redis", "code": "MOVED", "text": "MOVED 866 n2:6379"}


def load(error: Any, *, one_in: int = 12, f: str = "txn", since_s: float = 0, type: Type = Type.FAIL) -> Script:
    """Returns 600 operations in 6 s. From `since_s`, only one in so many succeeds."""
    script = Script().phase("load", 0).phase("heal", 6.5)
    for number in range(600):
        at_s, value = 0.1 + number / 100, [["append", number, 1]] if f == "txn" else number
        is_served = at_s < since_s or number % one_in == 0
        outcome, problem = (Type.OK, None) if is_served else (type, error)
        script.op(at_s, "n1", outcome, f=f, key=None if f == "txn" else "x", value=value, error=problem, took=0.001)
    return script


def verdict_on(script: Script, planned: Planned):
    claim = Claim.of("data", "serializable", workload="append")
    given = {"workload": Append(), "families": (), "checkers": checker_factory, "budget": Budget(), "planned": planned}
    return judge(script.history(), [claim], **given)[0]


def test_a_misdirected_client_gets_no_pass_and_no_strongest_level() -> None:
    judged = verdict_on(load(MOVED), USUAL)
    assert (judged.verdict, judged.is_outage) == (Verdict.INCONCLUSIVE, False)
    assert "only 50 of 600 operations succeeded" in judged.why
    assert "(550 times)" in judged.why and "MOVED 866" in judged.why
    assert judged.stats["strongest"] == []
    assert verdict_on(load(MOVED, one_in=3), USUAL).stats["strongest"] == ["strong-serializable"]


def test_a_history_without_a_commit_names_no_strongest_level() -> None:
    history = Script().op(1, type=Type.FAIL, f="txn", key=None, value=[["append", 1, 1]]).history()
    assert checker_factory("serializable")().check(history, budget=Budget()).stats["strongest"] == []


def test_a_plan_can_accept_few_successes() -> None:
    served_min = resolve(Plan.build({"target": "raft", "served_min": 0})).planned.served_min
    assert verdict_on(load(MOVED), Planned(served_min=served_min)).verdict is Verdict.PASS


@pytest.mark.parametrize(
    ("f", "error"),
    [
        ("txn", {"type": "postgresql", "code": "40001", "text": "konnte Zugriff nicht ausführen"}),
        ("txn", {"type": "mongodb", "code": 112}),
        ("txn", "conflict"),
        ("txn", {"code": 30}),
        ("txn", {"type": "postgresql", "code": "HYT00", "text": "Timeout trying to lock table"}),
        ("txn", {"type": "postgresql", "code": "90131", "text": "Concurrent update in table"}),
        ("txn", {"type": "mysql", "code": 3101, "text": "Plugin instructed the server to rollback"}),
        ("write", {"status": 429}),
        ("write", {"status": 409}),
        ("cas", {"current": 3}),
        ("dequeue", "empty"),
        ("acquire", "held"),
    ],
)
def test_refusals_that_a_correct_system_gives_do_not_count(f: str, error: Any) -> None:
    assert not coverage.describe_few_successes(load(error, f=f).history(), USUAL)


def test_conflicts_do_not_excuse_a_handful_of_commits() -> None:
    assert "only 6 of 600" in coverage.describe_few_successes(load("conflict", one_in=100).history(), USUAL)


def test_a_fault_explains_the_failures_after_it_but_not_those_before() -> None:
    assert not coverage.describe_few_successes(
        load(MOVED, since_s=0.5).fault("pause-1", 0.5, 6, ["n1"]).history(), USUAL
    )
    assert coverage.describe_few_successes(load(MOVED).fault("pause-1", 0.5, 6, ["n1"]).history(), USUAL)


def test_timeouts_count_unless_the_load_may_be_too_high() -> None:
    history = load({"type": "timeout"}, type=Type.INFO).history()
    assert coverage.describe_few_successes(history, USUAL)
    assert not coverage.describe_few_successes(history, Planned(served_min=0.2, may_overload=True))


@pytest.mark.parametrize("is_sharded", [False, True])
@pytest.mark.parametrize("refusal", ["not mine", MOVED], ids=["refusal", "redirection"])
def test_replicas_and_other_shards_may_refuse_but_a_redirection_must_be_followed(is_sharded: bool, refusal) -> None:
    script = Script().phase("load", 0).phase("heal", 7)
    for number in range(640):
        node, key = number % 8, number // 8 % 8
        outcome, error = (Type.OK, None) if node == (key if is_sharded else 0) else (Type.FAIL, refusal)
        script.op(0.1 + number / 100, f"n{node}", outcome, f="write", key=str(key), value=number, error=error)
    assert bool(coverage.describe_few_successes(script.history(), USUAL)) == (refusal is MOVED)
