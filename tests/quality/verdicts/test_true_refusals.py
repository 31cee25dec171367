"""A system that refuses because of its data works, and its twin, which only says so, does not."""

from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.checkers.liveness.outage import OutageBound
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.verdicts.coverage import true_refusals
from splitbrain.workloads.checkout import STOCK, Checkout
from splitbrain.workloads.lock import Lock
from tests.quality.verdicts.test_generated import judged
from tests.support.histories import FAIL, INFO, OK, Script

NODES = ["n1", "n2", "n3"]
SOLD_OUT = {"type": "refused", "status": 409, "text": "sold out"}
WORKS_AGAIN = {"works-again": {"within": "1s"}}
FAULT = [{"at": 2.5, "lasts": 0.1, "pause": {"targets": NODES}}]


def verdicts(folder: Path, workload: str, store: dict[str, Any], expect: list[Any], **options: Any) -> dict[str, Any]:
    """The shops sell out before the fault."""
    fields = {"expect": expect, "script": FAULT, "patience": 2, "options": {"rate": 200, **options}}
    return {claim.id: (claim.verdict, claim.why) for claim in judged(folder, workload, store, **fields)}


@pytest.mark.system
@pytest.mark.parametrize("terse", [NODES, []], ids=["terse", "with value"])
@pytest.mark.parametrize(
    ("workload", "f", "options"),
    [
        ("checkout", "order", {}),
        ("shop", "order", {"rate": 400}),
        ("bank", "transfer", {"amount": 400}),
        ("register", "cas", {"mix": {"read": 1, "write": 3, "cas": 3}}),
        ("lock", "acquire", {"keys": 1}),
    ],
    ids=["checkout", "shop", "bank", "register", "lock"],
)
def test_a_true_refusal_is_service(tmp_path: Path, workload: str, f: str, options: Any, terse: list[str]) -> None:
    available = {"availability": {"side": "running", "during": "load", "min": 0.97}}
    expect = [WORKS_AGAIN, available, {"recovers": {"of": f, "within": "1s"}}]
    expect += [{"outage": "1s"}] if f == "order" else []
    results = verdicts(tmp_path, workload, {"terse": terse}, expect, **options)
    assert {verdict for verdict, _ in results.values()} == {Verdict.PASS}, results


@pytest.mark.system
@pytest.mark.parametrize("effect", ["declines", "declines-with-value"])
@pytest.mark.parametrize(
    ("workload", "options"),
    [("checkout", {}), ("shop", {"rate": 400}), ("bank", {"amount": 400})],
    ids=["checkout", "shop", "bank"],
)
def test_a_system_that_only_pretends_fails(tmp_path: Path, workload: str, options: Any, effect: str) -> None:
    terse = NODES if effect == "declines" else []
    store = {"terse": terse, "effect": effect, "extent": "writes", "beginning": "pause"}
    [(verdict, why)] = verdicts(tmp_path, workload, store, [WORKS_AGAIN], **options).values()
    assert verdict is Verdict.FAIL and ("no node served" in why or "3 nodes before, 0 now" in why)


def order(script: Script, at: float, item: str, units: int, type: Any = OK, error: Any = None) -> Script:
    return script.op(at, type=type, f="order", key=item, value={"id": script.processes, "units": units}, error=error)


def refused_at(script: Script) -> list[float]:
    history = script.history()
    return sorted(history[event].time / 1e9 for event in true_refusals(history, Checkout(items=5)))


def test_a_refused_order_is_service_if_and_only_if_the_stock_may_be_short() -> None:
    for seed in range(10):
        random, script, left, expected = Random(seed), Script(), {"0": STOCK, "1": STOCK}, []
        for at in range(50):
            item, units, type = random.choice("01"), random.randint(1, 5), random.choice([OK, OK, INFO, FAIL])
            order(script, at, item, units, type, SOLD_OUT if type is FAIL else None)
            expected += [at] if type is FAIL and left[item] < units else []
            left[item] -= 0 if type is FAIL else units
        assert refused_at(script) == expected, seed


def test_every_refusal_of_a_correct_lock_is_true() -> None:
    """Replies overtake each other, and an acquire that has timed out may take effect long afterwards."""
    for seed in range(20):
        random, script, holder, refusals = Random(seed), Script(), None, 0
        for at in range(10, 60):
            f, token = ("release", holder) if holder and random.random() < 0.5 else ("acquire", at)
            is_refused, sent = f == "acquire" and holder is not None, at - random.uniform(0, 9)
            is_late = f == "acquire" and not is_refused and random.random() < 0.1
            type = FAIL if is_refused else INFO if is_late else OK
            took = 0.1 if is_late else at - sent + random.uniform(0, 9)
            script.op(sent, type=type, f=f, value=token, error={"status": 409} if is_refused else None, took=took)
            holder = holder if is_refused else token if f == "acquire" else None
            refusals += is_refused
        assert len(true_refusals(script.history(), Lock())) == refusals, seed


def test_another_error_is_no_service_even_if_the_item_is_sold_out() -> None:
    script = order(Script(), 1, "0", STOCK).fault("kill-1", 5, 8, ["n2"])
    order(order(script, 2, "0", 1, FAIL, "item 0 is sold out"), 6, "0", 1, FAIL, "item 0 is sold out")
    order(order(script, 6.5, "0", 1, FAIL, "no quorum"), 7, "0", 1, FAIL, "no quorum")
    order(script, 9, "0", 1, FAIL, {"status": 503})
    assert refused_at(script) == [2, 6]
    assert refused_at(order(script, 10, "1", 1, FAIL, "item 1 is sold out")) == []


@pytest.mark.parametrize(("others_fail", "verdict"), [(False, Verdict.PASS), (True, Verdict.FAIL)])
def test_true_refusals_end_an_outage_unless_other_orders_keep_failing(others_fail: bool, verdict: Verdict) -> None:
    script = order(order(Script(), 1, "0", STOCK), 2, "0", 1, INFO, {"type": "timeout"})
    for step in range(60):
        order(script, 3 + step / 10, "0", 1, FAIL, SOLD_OUT)
        if others_fail and step % 5 == 0:
            order(script, 3.05 + step / 10, "1", 1, FAIL, {"status": 503})
    history = script.phase("load", 0).phase("heal", 9).history()
    assert OutageBound(max=3)._for_workload(Checkout(items=5)).check(history, budget=Budget()).verdict is verdict
