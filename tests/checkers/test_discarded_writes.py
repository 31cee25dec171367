"""Writes that were acknowledged and then discarded, told apart from writes that were only late."""

from __future__ import annotations

from random import Random

import pytest

from splitbrain.checkers.lost_writes import LostWrites
from splitbrain.harness.contracts.checker import Budget, Result
from tests.histories import INFO, Script

NODES = ("n1", "n2", "n3")


def checked(script: Script, *, discarded: bool = True) -> Result:
    return LostWrites(discarded=discarded).check(script.history(), budget=Budget(10, 1 << 30))


def overlooked_by(*nodes: str) -> Script:
    """1 and then 2 are written, but the given nodes return 1 afterwards."""
    script = Script().op(1, "n1", f="write", value=1).op(2, "n2", f="write", value=2)
    for node in NODES:
        script.op(3 if node in nodes else 1.5, node, value=1)
    return script


def overwritten(script: Script) -> Script:
    return script.op(8, "n1", f="write", value=3).phase("final", 9).op(10, "n1", value=3)


def test_a_write_that_every_node_dropped_is_lost_although_the_final_state_is_right() -> None:
    script = overwritten(overlooked_by(*NODES))
    assert checked(script, discarded=False).stats["lost"] == 0
    result = checked(script)
    assert result.stats["lost"] == 1
    assert "the write of 2 on n2 was acknowledged" in result.anomalies[0].message


def test_a_write_that_only_some_nodes_lack_may_be_late() -> None:
    assert checked(overwritten(overlooked_by("n1", "n3"))).stats["lost"] == 0


def test_a_write_that_appears_later_was_late() -> None:
    assert checked(overwritten(overlooked_by(*NODES).op(4, "n1", value=2))).stats["lost"] == 0


def test_an_indeterminate_write_may_take_effect_after_a_newer_one() -> None:
    script = Script().op(1, "n1", INFO, f="write", value=1).op(2, "n2", f="write", value=2)
    for node in NODES:
        script.op(3, node, value=1)
    assert checked(overwritten(script)).stats["lost"] == 0


def test_a_write_that_the_final_reads_also_miss_counts_once() -> None:
    assert checked(overlooked_by(*NODES).phase("final", 9).op(10, "n1", value=1)).stats["lost"] == 1


def replicated(seed: int, *, lag_s: float, discarding: str | None = None) -> tuple[Script, int]:
    """A history of a primary, n1, whose replicas lag. Also returns how many writes `discarding` silently dropped."""
    random, script = Random(seed), Script()
    writes_share = random.choice([0.2, 0.5, 0.8])
    applied: dict[str, list[tuple[float, int]]] = {key: [] for key in "abcd"}
    dropped = 0
    for step in range(1, 900):
        now, node, key = step * 0.05, random.choice(NODES), random.choice("abcd")
        if random.random() >= writes_share:
            visible = [value for at, value in applied[key] if node == "n1" or at + lag_s <= now]
            script.op(now, node, key=key, value=visible[-1] if visible else None)
            continue
        script.op(now, node, f="write", key=key, value=step)
        if node == discarding:
            dropped += 1
        else:
            applied[key].append((now, step))
    return script, dropped


@pytest.mark.parametrize("lag_s", [0, 0.2, 1, 10])
def test_lag_alone_is_never_taken_for_a_loss(lag_s: float) -> None:
    assert [checked(replicated(seed, lag_s=lag_s)[0]).stats["lost"] for seed in range(8)] == [0] * 8


def test_the_writes_of_a_node_that_discards_them_are_counted_up_to_their_number() -> None:
    found = [(checked(script).stats["lost"], dropped) for script, dropped in map(discarding, range(8))]
    assert all(lost <= dropped for lost, dropped in found)
    assert sum(lost for lost, _ in found) > 0.2 * sum(dropped for _, dropped in found)


def discarding(seed: int) -> tuple[Script, int]:
    return replicated(seed, lag_s=0, discarding="n2")
