"""The refusals of registers and locks are placed exactly: every verdict agrees with a search of all orders."""

from collections import Counter
from collections.abc import Sequence
from random import Random

import pytest

from splitbrain import Verdict, check
from splitbrain.checkers.linearizable import Linearizable
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from tests.checkers.refusing_stores import MISMATCH, STORES, Store, draw_history, has_valid_order
from tests.checkers.registers import Op, recorded
from tests.support.tiers import examples

HISTORIES = examples(quick=300, long=10_000)

LINEARIZABLE = [name for name, store in STORES.items() if store.model != "fencing"]


def options(store: Store) -> dict[str, int]:
    return {"permits": store.initial} if store.model == "semaphore" else {}


def judge(store: Store, ops: Sequence[Op]) -> Result:
    return check(recorded(ops), store.model, **options(store))


@pytest.mark.parametrize("name", STORES)
def test_agrees_with_every_order(name: str) -> None:
    store, random = STORES[name], Random(name)
    outcomes: Counter[bool] = Counter()
    for _ in range(HISTORIES):
        ops = draw_history(store, random, random.randint(3, 14), lies=random.choice([0.1, 0.3]))
        is_valid = has_valid_order(store, ops)
        result = judge(store, ops)
        assert result.verdict is not Verdict.ERROR, ops
        assert (result.verdict is not Verdict.FAIL) == is_valid, ops
        # A refused compare-and-set that reports a value is a read, and has the anomalies of one.
        if store.model != "cas-register" or all("current" not in (op.error or {}) for op in ops):
            assert {anomaly.type for anomaly in result.anomalies} <= {"wrong-refusal"}, ops
        if name in LINEARIZABLE:
            assert other_verdicts(store, ops) == {result.verdict}, ops
        outcomes[is_valid] += 1
    assert min(outcomes[True], outcomes[False]) > HISTORIES / 10


def other_verdicts(store: Store, ops: Sequence[Op]) -> set[Verdict]:
    """Returns the verdict of the fast check, and a failure if the check during a run reports one."""
    history, checker = recorded(ops), Linearizable(model=store.model, **options(store))
    stream = checker.stream(lambda: history)
    early = {Verdict.FAIL} if stream.feed(history) else set()
    return {checker.decide(history, budget=Budget()), *early}


@pytest.mark.parametrize("name", STORES)
def test_no_beginning_of_a_valid_history_fails(name: str) -> None:
    store, random = STORES[name], Random(name)
    for _ in range(HISTORIES // 3):
        ops = draw_history(store, random, 20, lies=0)
        end = random.randint(100, 400)
        begun = [op if op.ret <= end else op._replace(kind=None) for op in ops if op.call <= end]
        assert not judge(store, begun).anomalies, ops


@pytest.mark.parametrize("name", STORES)
def test_long_histories_of_correct_stores_are_decided(name: str) -> None:
    store, random = STORES[name], Random(name)
    for _ in range(examples(quick=3, long=50)):
        result = judge(store, draw_history(store, random, 1000, lies=0))
        assert result.verdict is Verdict.PASS or result.why.endswith("no write was accepted"), result.why


def written_at_once(writers: int) -> list[Op]:
    """Returns concurrent writes, of which a read shows that 2 was the last, and then a refusal that expected 2."""
    writes = [Op("write", value, value, 100 + value) for value in range(1, writers + 1)]
    return [*writes, Op("read", 2, 200, 203), Op("cas", [2, 0], 202, 204, "fail", error=MISMATCH)]


@pytest.mark.parametrize("writers", [2, 60])
def test_the_proof_shows_why_no_other_write_explains_the_refusal(writers: int) -> None:
    history = recorded(written_at_once(writers))
    [anomaly] = check(history, "cas-register").anomalies
    assert anomaly.type == "wrong-refusal"
    assert [(history[event].f, history[event].value) for event in anomaly.ops if event > writers] == [
        ("write", 2),
        ("read", None),
        ("cas", [2, 0]),
        ("read", 2),
        ("cas", [2, 0]),
    ]


def test_one_indeterminate_write_explains_only_one_refusal() -> None:
    ops = [
        Op("write", 9, 0, 1, "info"),
        Op("write", 1, 2, 3),
        Op("cas", [1, 7], 4, 5, "fail", error=MISMATCH),
        Op("write", 2, 6, 7),
        Op("cas", [2, 8], 8, 9, "fail", error=MISMATCH),
    ]
    assert check(recorded(ops[:-1]), "cas-register").verdict is Verdict.PASS
    [anomaly] = check(recorded(ops), "cas-register").anomalies
    assert anomaly.message.endswith("although no order of these 5 operations explains all 2 of their refusals.")


def test_another_violation_is_reported_before_the_refusals_that_it_causes() -> None:
    twice = [Op("write", 1, 0, 1), Op("write", 1, 2, 3)]
    ops = [*twice, Op("cas", [1, 2], 4, 5, "fail", error=MISMATCH), Op("read", 1, 6, 7), Op("read", None, 8, 9)]
    [anomaly] = check(recorded(ops), "cas-register").anomalies
    assert anomaly.type != "wrong-refusal"


@pytest.mark.parametrize(("reason", "verdict"), [({"current": 2}, Verdict.PASS), ({"current": None}, Verdict.FAIL)])
def test_a_lock_that_anybody_may_release_has_no_owners(reason: dict[str, int], verdict: Verdict) -> None:
    ops = [Op("acquire", 1, 0, 1), Op("release", 2, 2, 3), Op("acquire", 2, 4, 5)]
    refusal = Op("release", 3, 6, 7, "fail", error=reason)
    assert check(recorded([*ops, refusal]), "mutex").verdict is verdict


def test_a_search_for_refusals_that_runs_out_of_memory_is_inconclusive() -> None:
    history = recorded(written_at_once(60))
    assert Linearizable().check(history, budget=Budget(memory_bytes=1)).verdict is Verdict.INCONCLUSIVE


def during_the_run(model: str, ops: Sequence[Op]) -> Anomaly | None:
    history = recorded(ops)
    return Linearizable(model=model).stream(lambda: history).feed(history)


def test_a_wrong_refusal_without_a_value_is_reported_during_the_run() -> None:
    writes = [Op("write", value, 4 * value, 4 * value + 1) for value in range(1, 1001)]
    refusals = [Op("cas", [op.value - 1, 0], op.call - 2, op.ret, "fail", error=MISMATCH) for op in writes]
    assert during_the_run("cas-register", writes + refusals) is None
    wrong = Op("cas", [1000, 0], 5000, 5001, "fail", error=MISMATCH)
    assert during_the_run("cas-register", [*writes, *refusals, wrong]).type == "wrong-refusal"


def test_a_wrong_refusal_of_a_lock_is_reported_during_the_run() -> None:
    ops = []
    for token in range(1, 1001):
        start = 6 * token
        ops.append(Op("acquire", token, start, start + 1))
        ops.append(Op("acquire", -token, start + 2, start + 3, "fail", error={"current": token}))
        ops.append(Op("release", token, start + 4, start + 5))
    assert during_the_run("mutex", ops) is None
    wrong = Op("acquire", 0, 7000, 7001, "fail", error=MISMATCH)
    assert during_the_run("mutex", [*ops, wrong]).type == "wrong-refusal"


def test_a_release_that_was_still_open_does_not_replace_the_refusal_in_the_proof() -> None:
    refusal = Op("acquire", 2, 0, 3, "fail", error=MISMATCH)
    ops = [refusal, Op("release", 1, 2, 7), Op("acquire", 1, 4, 5)]
    [anomaly] = check(recorded(ops), "mutex").anomalies
    assert anomaly.message.endswith("although the lock was free during the whole request.")
