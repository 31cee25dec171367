"""Every workload on a CP and on an AP store: under the same partitions the one keeps its promise, the other serves all.

This is what the applications are for: the same invariant, in the words of whoever would miss it, holds here and breaks
there. That it breaks proves that it can, so that its holding means something.
"""

from collections.abc import Callable
from functools import cache
from typing import Any

import pytest

from splitbrain.checkers.availability import Availability
from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts import workload as contracts_workload
from splitbrain.harness.contracts.checker import Budget, Expectation, Result
from splitbrain.harness.history.history import History
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.nemeses.partition import Partition
from splitbrain.targets.stores.multi_leader import multi_leader
from splitbrain.targets.stores.outbox import outbox
from splitbrain.targets.stores.raft import raft
from splitbrain.targets.stores.shop import shop
from splitbrain.targets.toy import CLIENTS, Toy
from splitbrain.workloads.bank import Bank
from splitbrain.workloads.broadcast import Broadcast
from splitbrain.workloads.cart import Cart
from splitbrain.workloads.catalog import Catalog
from splitbrain.workloads.chat import Chat
from splitbrain.workloads.checkout import Checkout
from splitbrain.workloads.counter import Counter
from splitbrain.workloads.dns import Dns
from splitbrain.workloads.log import Log
from splitbrain.workloads.long_fork import LongFork
from splitbrain.workloads.orders import Orders
from splitbrain.workloads.queue import Queue
from splitbrain.workloads.shop import Shop
from splitbrain.workloads.timeline import Timeline
from splitbrain.workloads.txn import Txn
from splitbrain.workloads.unique_ids import UniqueIds
from tests.support.simulated import play

SEEDS = [1, 2, 3]

BROKEN: list[tuple[Callable[..., Any], Any, set[str]]] = [
    (Bank, "bank", {"wrong-total"}),
    (Counter, "linearizable", {"stale-read"}),
    (Counter, "counter-bounds", {"below-bounds"}),
    (Queue, "linearizable", {"duplicate-dequeue"}),
    (Queue, "total-queue", {"duplicate", "lost"}),
    (UniqueIds, "unique-ids", {"duplicate"}),
    (Checkout, "no_oversell", {"oversold"}),
    (Cart, "cart", {"lost", "came-back"}),
    (Checkout, "no_lost_order", {"lost-order"}),
    (Chat, "no_lost_message", {"lost-message"}),
    (Chat, "causal_order", {"answer-without-question"}),
    (Timeline, "no_lost_post", {"lost-post"}),
    (Timeline, "own_posts_seen", {"own-post-missing"}),
    (Catalog, "linearizable", {"stale-read"}),
    (Catalog, {"staleness": {"max": "200ms"}}, {"stale-read"}),
    (Dns, "linearizable", {"stale-read"}),
    (Txn, "strict-serializable", set()),
    (LongFork, "long-fork", {"long-fork"}),
    (Broadcast, "set-full", {"lost"}),
    (Log, "log", {"inconsistent-offset"}),
    (Orders, "exactly_once", {"lost-order"}),
]
"""A workload, what is expected of it, and the anomalies that the AP store shows, whatever the seed."""

CASES = {f"{case[0].name}: {case[1]}": case for case in BROKEN}


@cache
def run(store: Callable[[], Toy], workload: Callable[[], Any], seed: int) -> History:
    return play(store(), [Partition(interval=2)], seed=seed, time_s=8, settle_s=2, workload=workload()).history


def judged(history: History, workload: Any, raw: Any) -> Result:
    expected = Expectation.parse(raw)
    flow, options = contracts_workload.separate_flow(
        {**workload.checker_options(expected.name), **expected.options}, workload
    )
    checker = checker_factory(expected.name)(**options)
    result: Result = checker.check(contracts_workload.select_flow(history, flow), budget=Budget())
    return result


@pytest.mark.system
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("case", CASES)
def test_the_cp_store_keeps_the_invariant(case: str, seed: int) -> None:
    make, expectation, _ = CASES[case]
    kept = judged(run(raft, make, seed), make(), expectation)
    undecided = expectation == "total-queue" and kept.verdict is Verdict.INCONCLUSIVE
    assert kept.verdict is Verdict.PASS or undecided, kept.why
    assert not kept.anomalies


@pytest.mark.system
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("case", CASES)
def test_the_ap_store_breaks_the_invariant_and_stays_available(case: str, seed: int) -> None:
    make, expectation, kinds = CASES[case]
    history = run(multi_leader, make, seed)
    broken = judged(history, make(), expectation)
    assert broken.verdict is Verdict.FAIL, broken.why
    assert kinds <= {anomaly.type for anomaly in broken.anomalies}
    assert all(anomaly.ops and anomaly.message for anomaly in broken.anomalies)
    assert Availability().check(history, budget=Budget()).verdict is Verdict.PASS


@pytest.mark.parametrize("name", CLIENTS)
def test_whatever_a_workload_expects_can_be_judged(name: str) -> None:
    workload = plugins.load("workloads", name)()
    assert workload.name == name
    for expectation in workload.expectations:
        _, options = contracts_workload.separate_flow(workload.checker_options(expectation), workload)
        checker_factory(expectation)(**options)


@pytest.mark.system
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("make", [Catalog, Dns])
def test_browsing_and_resolving_stay_up_on_the_ap_store_alone_and_an_owner_loses_nothing_there(
    make: Callable[..., Any], seed: int
) -> None:
    browsing = {"availability": {"of": "read"}}
    assert judged(run(raft, make, seed), make(), browsing).verdict is Verdict.FAIL
    history = run(multi_leader, make, seed)
    assert judged(history, make(), browsing).verdict is Verdict.PASS
    for kept in ("converges", "monotonic-reads"):
        assert judged(history, make(), kept).verdict is Verdict.PASS
    if make is Dns:
        assert judged(history, make(), "lost_writes").stats["lost"] == 0


@pytest.mark.system
@pytest.mark.parametrize("seed", SEEDS)
def test_a_store_made_for_it_takes_every_order_and_counts_it_once(seed: int) -> None:
    """Neither of the two: the one refuses orders, the other loses them."""
    taken = {"availability": {"of": "order"}}
    assert judged(run(raft, Orders, seed), Orders(), taken).verdict is Verdict.FAIL
    history = run(outbox, Orders, seed)
    for kept in (taken, "exactly_once", "converges"):
        result = judged(history, Orders(), kept)
        assert result.verdict is Verdict.PASS, result.why


@pytest.mark.long
def test_a_shop_of_two_techniques_gives_each_flow_what_it_needs() -> None:
    """Of the others, the one stops browsing on the smaller side, and the other sells twice."""
    browsing = {"availability": {"flow": "browse"}}
    assert judged(run(raft, Shop, 1), Shop(), browsing).verdict is Verdict.FAIL
    assert judged(run(multi_leader, Shop, 1), Shop(), "no_lost_order").verdict is Verdict.FAIL
    history = run(shop, Shop, 1)
    for kept in (browsing, "no_oversell", "no_lost_order", {"converges": {"flow": "browse"}}):
        result = judged(history, Shop(), kept)
        assert result.verdict is Verdict.PASS, result.why
    assert judged(history, Shop(), {"availability": {"flow": "checkout"}}).verdict is Verdict.FAIL
