"""The store of replicated data types in the simulator: always there, and agreed in the end."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.node import RpcError
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.run import record_and_judge
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.targets.stores.crdt import crdt
from splitbrain.targets.stores.servers.crdt import STEPS, TYPES, Entry
from tests.targets.lab import NODES, Lab, in_lab

Entries = dict[str, Entry]


async def step(lab: Lab, node: str, what: str, key: str, argument: Any) -> Any:
    [result] = (await lab.ask(node, type="txn", steps=[[what, key, argument]]))["results"]
    return result


def test_additions_on_both_sides_of_a_cut_all_count() -> None:
    async def scene(lab: Lab) -> None:
        await lab.cut_off("n1", "n2")
        for node in NODES:
            await step(lab, node, "add", "x", 10)
            await step(lab, node, "add", "x", -3)
        await asyncio.sleep(1)
        assert await lab.values("x") == [14, 14, 21, 21, 21]
        await lab.mend()
        await asyncio.sleep(3)
        assert await lab.values("x") == [35] * 5

    in_lab(crdt(), scene)


def test_a_removal_takes_what_its_server_has_seen_and_an_addition_elsewhere_wins() -> None:
    async def scene(lab: Lab) -> None:
        await step(lab, "n1", "put", "x", "a")
        await step(lab, "n1", "put", "x", "b")
        await asyncio.sleep(1)
        await lab.cut_off("n1")
        assert await step(lab, "n1", "drop", "x", "a") and await step(lab, "n1", "drop", "x", "b")
        assert not await step(lab, "n1", "drop", "x", "b")
        await step(lab, "n2", "put", "x", "b")
        await lab.mend()
        await asyncio.sleep(3)
        assert await lab.values("x") == [["b"]] * 5

    in_lab(crdt(), scene)


def test_a_sequence_is_one_for_all_and_keeps_the_order_in_which_both_sides_appended() -> None:
    async def scene(lab: Lab) -> None:
        await step(lab, "n1", "append", "x", 0)
        await asyncio.sleep(1)
        await lab.cut_off("n1")
        for value in (1, 2, 3):
            await step(lab, "n1", "append", "x", value)
            await step(lab, "n2", "append", "x", -value)
        assert await step(lab, "n2", "pop", "x", None) == 0
        await lab.mend()
        await asyncio.sleep(3)
        assert await lab.values("x") == [[1, -1, 2, -2, 3, -3]] * 5

    in_lab(crdt(), scene)


def test_both_sides_of_a_cut_sell_the_last_unit_and_keep_both_orders() -> None:
    async def order(lab: Lab, node: str) -> None:
        await lab.ask(node, type="txn", steps=[["least", "stock", 1], ["add", "stock", -1], ["append", "orders", node]])

    async def scene(lab: Lab) -> None:
        await step(lab, "n1", "add", "stock", 1)
        await asyncio.sleep(1)
        await lab.cut_off("n1")
        await order(lab, "n1")
        await order(lab, "n2")
        with pytest.raises(RpcError) as refused:
            await order(lab, "n1")
        assert refused.value.code == 22
        await lab.mend()
        await asyncio.sleep(3)
        assert await lab.values("stock") == [-1] * 5
        assert await lab.values("orders") == [["n1", "n2"]] * 5

    in_lab(crdt(), scene)


def test_an_answer_waits_for_its_question() -> None:
    async def scene(lab: Lab) -> None:
        await lab.cluster.network.cut("lab", {"n1": ["n3"], "n3": ["n1"]})
        await step(lab, "n1", "append", "questions", "why?")
        await asyncio.sleep(0.1)
        await step(lab, "n2", "append", "answers", "because")
        await asyncio.sleep(0.1)
        assert await lab.values("answers", ("n3", "n4")) == [None, ["because"]]
        await asyncio.sleep(120)
        assert await lab.values("questions") == [["why?"]] * 5
        assert await lab.values("answers") == [["because"]] * 5

    in_lab(crdt(gossip_ms=10_000), scene)


def test_the_steps_of_a_transaction_see_each_other() -> None:
    async def scene(lab: Lab) -> None:
        steps = [["add", "x", 2], ["add", "x", 3], ["append", "y", 2], ["append", "y", 1], ["pop", "y", None]]
        assert (await lab.ask("n1", type="txn", steps=steps))["results"] == [2, 5, 2, 1, 2]
        await asyncio.sleep(1)
        assert (await lab.values("x"), await lab.values("y")) == ([5] * 5, [[1]] * 5)

    in_lab(crdt(), scene)


@pytest.mark.system
@pytest.mark.parametrize("families", ["partition,kill,pause", "partition,packet,clock", "partition,disk,power"])
@pytest.mark.parametrize("workload", ["bank", "checkout", "catalog", "timeline", "chat", "dns"])
@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 6))])
def test_the_claims_about_the_classic_examples_hold(tmp_path: Path, workload: str, families: str, seed: int) -> None:
    verdicts = {claim.verdict for claim in judged(tmp_path, workload, families, seed=seed)}
    assert verdicts == {Verdict.PASS}


@pytest.mark.system
@pytest.mark.parametrize(
    ("workload", "rule", "anomaly"), [("bank", "bank", "negative-balance"), ("checkout", "no_oversell", "oversold")]
)
def test_a_limit_is_overrun_and_nothing_else_goes_wrong(tmp_path: Path, workload: str, rule: str, anomaly: str) -> None:
    [claim] = judged(tmp_path, workload, "partition", seed=1, expect=[rule])
    assert {found.type for found in claim.anomalies} == {anomaly}


def judged(folder: Path, workload: str, families: str, **fields: Any) -> Sequence[ClaimVerdict]:
    nemeses = [{"name": name, "interval": "1500ms"} for name in families.split(",")]
    usual = {"target": "crdt", "workload": {"name": workload, "rate": 60}, "nemeses": nemeses, "time": 10, "settle": 4}
    return record_and_judge(resolve(Plan.build(usual | fields)), RunFolder.create(folder, "crdt", 1)).claims


def test_everything_acknowledged_survives_the_loss_of_all_power() -> None:
    async def scene(lab: Lab) -> None:
        for node in NODES * 4:
            await step(lab, node, "add", "x", 1)
        assert lab.cluster.disks is not None
        await lab.cluster.disks.lose_power(NODES)
        await lab.cluster.processes.start(NODES)
        await step(lab, "n1", "add", "x", 1)
        await asyncio.sleep(3)
        assert await lab.values("x") == [21] * 5

    in_lab(crdt(), scene)


def test_a_refused_transaction_has_no_effect() -> None:
    async def scene(lab: Lab) -> None:
        await step(lab, "n1", "add", "x", 1)
        for bad, code in (
            (["least", "x", 3], 22),
            (["put", "x", 1], 12),
            (["add", "y", "1"], 12),
            (["w", "x", 1], 12),
        ):
            with pytest.raises(RpcError) as refused:
                await lab.ask("n1", type="txn", steps=[["add", "x", 1], bad])
            assert refused.value.code == code
        assert await lab.values("x", ("n1",)) == [1]

    in_lab(crdt(), scene)


@pytest.mark.system
@given(st.sampled_from(sorted(TYPES)), st.data())
def test_the_order_number_and_grouping_of_what_is_heard_make_no_difference(kind: str, data: st.DataObject) -> None:
    whats = [what for what in STEPS if STEPS[what] == kind]
    heard: list[tuple[str, Any]] = []
    held: dict[str, Entries] = {"n1": {}, "n2": {}}
    steps = st.tuples(st.sampled_from(sorted(held)), st.sampled_from(whats), st.integers(-3, 3), st.booleans())
    for stamp, (replica, what, argument, hears) in enumerate(data.draw(st.lists(steps, max_size=12)), 1):
        changed = TYPES[kind].change(held[replica], replica, stamp, what, argument)
        heard += changed.items()
        join(kind, held[replica], list(changed.items()))
        if hears:
            join(kind, held[replica], heard)
    everything: list[Entries] = []
    for shuffle in (lambda: heard, lambda: data.draw(st.permutations(heard)) + heard[:3]):
        state: Entries = {}
        join(kind, state, shuffle())
        everything.append(state)
    assert everything[0] == everything[1]


def join(kind: str, entries: Entries, heard: list[tuple[str, Any]]) -> None:
    merge: Callable[[Any, Any], Any] = TYPES[kind].join
    for name, entry in heard:
        entries[name] = merge(entries[name], entry) if name in entries else entry
