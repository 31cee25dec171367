"""The stories of missed values and of crashes blame only what is connected to them."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.running._timeline import disk_calls, exchanges
from splitbrain.harness.running._timeline.disk_calls import DiskCall
from splitbrain.harness.running._timeline.entries import Entry
from splitbrain.harness.running._timeline.story.steps import Story
from splitbrain.harness.running._timeline.story.telling import Stories
from splitbrain.harness.running.run_directory import RunFolder
from tests.histories import Script, applied, ns


def disk(at_s: float, action: Any, file: str = "/data/log", error: str = "") -> DiskCall:
    return DiskCall(ns(at_s), "n1", action, file, None, error)


WRITTEN = [disk(0, "open"), disk(5.001, "write")]
SYNCED = [*WRITTEN, disk(5.002, "sync")]
SIDES = [["n1"], ["n2"]]


def stale(reader: str = "n1") -> Script:
    """Writes 57 at 5 s, and misses it at 20 s."""
    return Script().op(5, f="write", key="4", value=57).op(20, reader, key="4")


def power(script: Script, number: int, at_s: float, node: str = "n1", **loss: Any) -> Script:
    file = {"file": "log", "lost_bytes": 9, "size_before": 99} | loss
    return script.fault(f"power-{number}", at_s, at_s + 0.1, {node: applied(files=[file])}, worker=number)


def told(path: Path, script: Script, calls: Sequence[DiskCall] = (), messages: Sequence[Entry] = ()) -> Story:
    run, history = RunFolder(path), script.history()
    disk_calls.write(run, sorted(calls))
    exchanges.write(run, messages, [])
    return Stories(run, history).of(
        Anomaly("stale-read", "", tuple(op.index for op in history if op.process in (0, 1)))
    )


@pytest.mark.parametrize("seed", range(10))
def test_harmless_losses_never_change_the_blame(tmp_path: Path, seed: int) -> None:
    random, script = Random(seed), power(stale(), 1, 9)
    for number in range(2, 9):
        elsewhere = random.choice([{"node": "n2"}, {"file": "cache"}])
        power(script, number, random.uniform(0, 25), **elsewhere)
    story = told(tmp_path, script, WRITTEN)
    assert story.conclusion.startswith("Likely cause: n1 had not synced `log` since it received the value. In power-1")


def test_the_last_read_that_had_the_value_clears_earlier_restarts(tmp_path: Path) -> None:
    script = power(power(stale(), 1, 6), 2, 12)
    unknown = told(tmp_path, script, SYNCED)
    assert unknown.cause is None and len(unknown.near) >= 2
    story = told(tmp_path, script.op(8, key="4", value=57), SYNCED)
    assert (story.cause.faults, story.cause.loss) == (("power-2",), None)


def test_a_register_is_followed_to_its_latest_value(tmp_path: Path) -> None:
    story = told(tmp_path, power(power(stale().op(8, f="write", key="4", value=58), 1, 6), 2, 12))
    assert (story.subject, story.cause.faults) == ("the value 58 of key 4, the latest write after 57", ("power-2",))


@pytest.mark.parametrize(("repair", "blamed"), [([], ("power-1", "power-3")), ([disk(1.2, "truncate")], ("power-3",))])
def test_an_earlier_tear_counts_unless_it_was_cut_off(tmp_path: Path, repair: list[DiskCall], blamed: Any) -> None:
    script = power(power(power(stale(), 1, 1, size=90, synced_size=80), 2, 4.8), 3, 9)
    assert told(tmp_path, script, SYNCED + repair).cause.faults == blamed


def test_a_failed_sync_is_blamed_before_the_power_loss(tmp_path: Path) -> None:
    story = told(tmp_path, power(stale(), 1, 9), [*SYNCED, disk(3, "sync", error="EIO")])
    assert story.cause.text.startswith("At 3.000 s, the sync of `log` failed with EIO")


def test_a_restart_shows_the_last_and_the_first_disk_calls(tmp_path: Path) -> None:
    calls = [*SYNCED, disk(8.9, "create", "new"), disk(8.91, "write", "new"), disk(8.92, "remove", "")]
    story = told(tmp_path, stale().fault("kill-1", 9, 10, ["n1"]), [*calls, disk(10, "open", "new")])
    assert [step.text or step.trouble[:6] for step in story.steps[3:-1]] == [
        "creates or empties `new`, writes to it, removes a file",
        "kill-1",
        "opens `new`",
    ]


@pytest.mark.parametrize(("alone", "is_blamed"), [("n2", True), ("n3", False)])
def test_a_partition_is_blamed_only_if_it_was_in_the_way(tmp_path: Path, alone: str, is_blamed: bool) -> None:
    others = [node for node in ("n1", "n2", "n3") if node != alone]
    story = told(tmp_path, stale("n2").cut("partition-1", 4, 21, [[alone], others]))
    assert ("partition-1" in story.conclusion, "partition-1" in "".join(story.near)) == (is_blamed, not is_blamed)


@pytest.mark.parametrize(
    ("text", "is_found"),
    [
        ("SET kv/4 57", True),
        ('{"key":4,"stamp":9,"value":57}', True),
        ('{"term":4,"index":57}', False),
        ("SET kv/4 570", False),
    ],
)
def test_a_message_carries_the_value_only_with_its_key(tmp_path: Path, text: str, is_found: bool) -> None:
    late = Entry(ns(5.005), "exchange", "n1", "", text, "n2", arrived_ns=ns(21))
    assert ("arrived only at 21.000 s" in told(tmp_path, stale("n2"), messages=[late]).conclusion) == is_found


@pytest.mark.parametrize(("error", "blamed"), [("cannot parse /data/state.json", ("power-1",)), ("no port", None)])
def test_a_failed_restart_is_blamed_on_the_loss_of_the_file_that_its_error_names(error: str, blamed: Any) -> None:
    history = power(power(Script(), 1, 1, file="state.json"), 2, 3, file="cache").history()
    story = Stories(None, history).of(Anomaly("failed-restart", error, details={"node": "n1", "time_s": 3.2}))
    assert (story.cause and story.cause.faults) == blamed
    assert bool(story.near) == (blamed is None)


def test_a_partition_is_not_blamed_for_a_value_that_was_missing_before_it(tmp_path: Path) -> None:
    story = told(tmp_path, stale("n2").op(16, f="write", key="4", value=58).cut("partition-1", 15, 21, SIDES))
    assert (story.subject, story.cause) == ("the value 57 of key 4", None)


def test_a_healed_fault_is_not_blamed_if_the_node_may_have_lost_the_value_later(tmp_path: Path) -> None:
    for script in (stale("n2").cut("partition-1", 4, 6, SIDES), stale("n2").fault("pause-1", 4, 6, ["n2"])):
        assert told(tmp_path, script).cause is not None
        assert told(tmp_path, power(script, 1, 15, "n2")).cause is None


@pytest.mark.parametrize(("appended", "blamed"), [(8, "power-1"), (9, "power-2")])
def test_a_lost_end_is_blamed_only_if_it_reaches_the_value(tmp_path: Path, appended: int, blamed: str) -> None:
    script = power(power(stale(), 1, 9, dropped_bytes=9), 2, 12, dropped_bytes=9)
    assert told(tmp_path, script, [*WRITTEN, disk(6, "write")._replace(size=appended)]).cause.faults == (blamed,)


@pytest.mark.parametrize(
    ("calls", "is_blamed"), [(SYNCED, True), (WRITTEN, False), ([*SYNCED, disk(3.1, "truncate")], False)]
)
def test_an_earlier_failed_write_is_cleared_by_a_repair_or_a_missing_sync(
    tmp_path: Path, calls: list[DiskCall], is_blamed: bool
) -> None:
    story = told(tmp_path, power(stale(), 1, 9), [*calls, disk(3, "write", error="ENOSPC")])
    assert ("ENOSPC" in story.conclusion) == is_blamed


def test_files_without_names_are_not_one_file(tmp_path: Path) -> None:
    calls = [disk(3, "write", "", "ENOSPC"), disk(5.001, "write", "")]
    assert told(tmp_path, power(stale(), 1, 9), calls).cause.failed_call is None


@pytest.mark.parametrize(
    ("error", "calls", "is_blamed"),
    [
        ("cannot parse data/log", [], True),
        ("cannot parse 'log'", [], True),
        ("cannot log in", [], False),
        ("cannot parse data/log", [disk(2, "create")], False),
        ("the port is in use", [disk(3.15, "open")], False),
    ],
)
def test_a_crash_is_not_blamed_on_a_mere_word_or_on_a_loss_that_was_overcome(
    tmp_path: Path, error: str, calls: list[DiskCall], is_blamed: bool
) -> None:
    run, history = RunFolder(tmp_path), power(Script(), 1, 1).fault("kill-1", 3, 3.1, ["n1"]).history()
    disk_calls.write(run, calls)
    story = Stories(run, history).of(Anomaly("failed-restart", error, details={"node": "n1", "time_s": 3.2}))
    assert (story.cause is not None) == is_blamed


@pytest.mark.parametrize("steps", [[1], [["delete", 4]], [["cas", 4, 1, 2]], [[[], 4, 1]]])
def test_a_transaction_of_another_form_is_skipped(tmp_path: Path, steps: list[Any]) -> None:
    assert told(tmp_path, stale().op(8, f="txn", key="4", value=steps)).subject == "the value 57 of key 4"


@pytest.mark.parametrize(("old", "new"), [(71, 75), (75, 71)])
def test_of_two_concurrent_writes_the_story_follows_that_of_the_proof(tmp_path: Path, old: int, new: int) -> None:
    history = Script().op(1, f="write", value=71).op(1, f="write", value=75).op(2, value=75).op(3, value=71).history()
    message = f"Process 2 read {old} at 2 s although {new} had been written over it"
    story = Stories(RunFolder(tmp_path), history).of(Anomaly("stale-read", message, tuple(range(len(history)))))
    assert story.subject == f"the value {new} of key x"
