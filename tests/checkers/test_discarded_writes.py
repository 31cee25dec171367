"""The option `discarded` infers lost writes from stale reads, and tells them apart from late ones."""

from __future__ import annotations

from functools import partial
from itertools import product
from random import Random

import pytest

from splitbrain.checkers.linearizable import Linearizable
from splitbrain.checkers.lost_writes import LostWrites
from splitbrain.harness.contracts.checker import Budget, Result
from splitbrain.harness.contracts.operation import NEMESIS, Operation, Type
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule import extra_reads
from tests.histories import FAIL, INFO, OK, Script, ns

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


def test_only_the_option_counts_a_write_that_every_node_dropped_before_it_was_overwritten() -> None:
    script = overwritten(overlooked_by(*NODES))
    assert checked(script, discarded=False).verdict is Verdict.INCONCLUSIVE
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


def restarted(stopped: list[str], *, others: Type | None) -> Script:
    """1 and then 2 are written to x and y. `others` is the outcome of reads on the running nodes during a restart."""
    script = Script().fault("power-1", 3, 4, stopped)
    for key in "xy":
        script.op(1, "n1", f="write", key=key, value=1).op(2, "n2", f="write", key=key, value=2)
        script.op(8, "n1", f="write", key=key, value=3).op(10, "n1", key=key, value=3)
    for node in NODES:
        if others is not None and node not in stopped:
            script.op(3.1, node, others, key="z")
    return script.phase("final", 9)


@pytest.mark.parametrize(("others", "lost"), [(FAIL, 1), (OK, 0), (None, 0)], ids=["forward", "have copies", "idle"])
def test_one_read_shows_a_loss_only_if_the_restarted_node_had_the_only_copy(others: Type | None, lost: int) -> None:
    script = restarted(["n1"], others=others).op(5, "n3", value=1)
    assert checked(script).stats["lost"] == lost


def test_after_a_restart_of_several_nodes_each_must_lack_some_write() -> None:
    script = restarted(["n1", "n2"], others=FAIL).op(5, "n1", key="x", value=1)
    assert checked(script).stats["lost"] == 0
    assert checked(script.op(5, "n2", key="y", value=1)).stats["lost"] == 2


def test_a_store_that_lags_is_not_blamed_for_a_stale_read_after_a_restart() -> None:
    caught_up = restarted(["n1"], others=FAIL).op(5, "n1", key="x", value=1).op(5, "n1", key="y", value=1)
    assert checked(caught_up.op(6, "n1", key="y", value=2)).stats["lost"] == 0
    stale_before = restarted(["n1"], others=FAIL).op(5, "n1", key="x", value=1).op(2.5, "n3", key="y", value=1)
    assert checked(stale_before).stats["lost"] == 0


def test_a_write_that_one_final_read_has_is_not_lost_but_no_pass() -> None:
    script = Script().op(1, "n1", f="write", value=1).op(2, "n1", f="write", value=2).phase("final", 9)
    result = checked(script.op(10, "n1", value=2).op(10, "n2", value=1))
    assert (result.verdict, result.stats["lost"], result.stats["partly_seen"]) == (Verdict.INCONCLUSIVE, 0, 1)


@pytest.mark.parametrize(("held", "lost"), [(None, 2), (1, 1), (2, 0), (77, 0)])
def test_the_read_of_a_nodes_own_copy_is_a_final_read(held: int | None, lost: int) -> None:
    script = Script().op(1, "n1", f="write", value=1).op(2, "n1", f="write", value=2).phase("final", 9)
    read = {"f": "read", "key": "x", "at_ns": ns(10), "value": held}
    marker = Operation(extra_reads.MARKER, None, read, NEMESIS, Type.INVOKE, ns(10.1), "n2")
    script.events.append((marker, marker._replace(type=INFO)))
    assert checked(script).stats["lost"] == lost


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


@pytest.mark.parametrize("lag_s", [0.2, 10])
def test_lag_alone_is_never_taken_for_a_loss(lag_s: float) -> None:
    assert [checked(replicated(seed, lag_s=lag_s)[0]).stats["lost"] for seed in range(4)] == [0] * 4


def test_the_writes_of_a_node_that_discards_them_are_counted_up_to_their_number() -> None:
    found = [(checked(script).stats["lost"], dropped) for script, dropped in map(discarding, range(8))]
    assert all(lost <= dropped for lost, dropped in found)
    assert sum(lost for lost, _ in found) > 0.2 * sum(dropped for _, dropped in found)


def discarding(seed: int) -> tuple[Script, int]:
    return replicated(seed, lag_s=0, discarding="n2")


def snapshots(seed: int, period_s: float) -> Script:
    """A history of 30 s in which all nodes read from one snapshot. Every node is read before and after the next."""
    random, script = Random(seed), Script()
    applied: dict[str, list[tuple[float, int]]] = {str(key): [] for key in range(20)}

    def read(now: float, node: str, key: str) -> None:
        visible = [value for at, value in applied[key] if at < now - now % period_s]
        script.op(now, node, key=key, value=visible[-1] if visible else None)

    for step in range(1, 1500):
        now, node, key = step * 0.02, random.choice(NODES), random.choice(list(applied))
        if random.random() < 0.5:
            read(now, node, key)
        else:
            script.op(now, node, f="write", key=key, value=step)
            applied[key].append((now, step))
    for now, node, key in product((32, 32 + period_s), NODES, applied):
        read(now, node, key)
    return script.phase("final", 31 + period_s)


@pytest.mark.parametrize("period_s", [6, 15, 31, 40])
def test_a_write_that_was_replaced_between_two_snapshots_is_not_lost(period_s: float) -> None:
    assert [checked(snapshots(seed, period_s)).stats["lost"] for seed in range(2)] == [0] * 2


def test_the_lag_of_one_replica_does_not_excuse_a_discarded_write() -> None:
    script = overwritten(overlooked_by(*NODES))
    script.op(0.1, "n1", f="write", key="y", value=1).op(0.2, "n2", key="y").op(0.3, "n2", key="y", value=1)
    assert checked(script).stats["lost"] == 1


def test_leaders_that_lag_behind_each_other_are_not_excused() -> None:
    """Each node misses a write of the next, in the read that also misses the discarded write of that key."""
    script = Script().phase("final", 9)
    for key, (reader, writer) in enumerate(zip(NODES, (*NODES[1:], NODES[0]), strict=True)):
        on_key = partial(script.op, key=str(key))
        on_key(1, "n1", f="write", value=1)
        on_key(2, "n2", f="write", value=2)
        for node in NODES:
            on_key(3, node, value=1)
        on_key(4, writer, f="write", value=3)
        on_key(5, reader, value=1)
        on_key(10, reader, value=3)
    assert checked(script).stats["lost"] == 3


def power_cut(seed: int, *, forwards: bool) -> tuple[Script, int]:
    """n1 restarts without its latest writes. Also returns how many of them no node has any more.

    Either the other nodes forward their requests to n1, or they have copies, from which n1 soon catches up.
    """
    random, script = Random(seed), Script().fault("power-1", 3, 4, ["n1"]).phase("final", 9)
    log: list[tuple[float, str, int]] = []
    synced_s, caught_up_s = random.uniform(1, 3), random.uniform(4, 5)
    for step in range(1, 300):
        now, node, key = step * 0.02 + 0.005, random.choice(NODES), random.choice("abcdefgh")
        f = random.choice(["read", "write"])
        is_behind = now > 3 and (forwards or (node == "n1" and now < caught_up_s))
        values = [value for at, of, value in log if of == key and not (is_behind and synced_s < at < 3)]
        if 3 < now < 4 and (forwards or node == "n1"):
            script.op(now, node, FAIL, f=f, key=key, value=step)
        elif f == "write":
            log.append((now, key, step))
            script.op(now, node, f=f, key=key, value=step)
        else:
            script.op(now, node, key=key, value=values[-1] if values else None)
    return script, sum(synced_s < at < 3 for at, _, _ in log) if forwards else 0


@pytest.mark.parametrize("seed", range(10))
def test_a_restart_counts_as_a_loss_only_if_no_other_node_had_a_copy(seed: int) -> None:
    assert checked(power_cut(seed, forwards=False)[0]).stats["lost"] == 0
    script, dropped = power_cut(seed, forwards=True)
    is_stale = Linearizable().check(script.history(), budget=Budget()).verdict is Verdict.FAIL
    assert is_stale <= checked(script).stats["lost"] <= dropped


def test_the_unread_writes_of_a_node_that_was_cut_off_are_not_lost() -> None:
    """Nearly every write is read, except those of n3, whose own clients happen not to read during the partition."""
    script = Script()
    for step in range(100):
        script.op(step / 10, "n3", f="write", value=step).op(step / 10 + 0.05, "n1", value=step)
    for step in range(100, 110):
        script.op(step / 10, "n3", f="write", value=step).op(step / 10 + 0.05, "n1", value=99)
    script.op(12, "n3", f="write", value=110).phase("final", 13).op(14, "n1", value=110)
    assert checked(script).stats["lost"] == 0
