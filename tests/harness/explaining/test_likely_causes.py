"""The stories of values, counters and cycles blame only what is connected to them."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness._explaining.story.telling import Stories
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.running._timeline.entries import Entry
from splitbrain.harness.running.run_directory import RunFolder
from tests.harness.explaining.logged_disks import told
from tests.histories import Script, applied, ns

SIDES = [["n1"], ["n2"]]


def stale(reader: str = "n1") -> Script:
    """Writes 57 at 5 s, and misses it at 20 s."""
    return Script().op(5, f="write", key="4", value=57).op(20, reader, key="4")


def power(script: Script, number: int, at_s: float, node: str = "n1", **loss: Any) -> Script:
    file = {"file": "log", "lost_bytes": 9, "size_before": 99} | loss
    return script.fault(f"power-{number}", at_s, at_s + 0.1, {node: applied(files=[file])}, worker=number)


def test_the_last_read_that_had_the_value_clears_earlier_restarts(tmp_path: Path) -> None:
    script = power(power(stale(), 1, 6), 2, 12)
    unknown = told(tmp_path, script)
    assert unknown.cause is None and len(unknown.near) >= 2
    story = told(tmp_path, script.op(8, key="4", value=57))
    assert (story.cause.faults, story.cause.loss) == (("power-2",), None)


def test_a_register_is_followed_to_its_latest_value(tmp_path: Path) -> None:
    story = told(tmp_path, power(power(stale().op(8, f="write", key="4", value=58), 1, 6), 2, 12))
    assert (story.subject, story.cause.faults) == ("the value 58 of key 4, the latest write after 57", ("power-2",))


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


def test_a_partition_is_not_blamed_for_a_value_that_was_missing_before_it(tmp_path: Path) -> None:
    story = told(tmp_path, stale("n2").op(16, f="write", key="4", value=58).cut("partition-1", 15, 21, SIDES))
    assert (story.subject, story.cause) == ("the value 57 of key 4", None)


def test_a_healed_fault_is_not_blamed_if_the_node_may_have_lost_the_value_later(tmp_path: Path) -> None:
    for script in (stale("n2").cut("partition-1", 4, 6, SIDES), stale("n2").fault("pause-1", 4, 6, ["n2"])):
        assert told(tmp_path, script).cause is not None
        assert told(tmp_path, power(script, 1, 15, "n2")).cause is None


@pytest.mark.parametrize("steps", [[1], [["delete", 4]], [["cas", 4, 1, 2]], [[[], 4, 1]]])
def test_a_transaction_of_another_form_is_skipped(tmp_path: Path, steps: list[Any]) -> None:
    assert told(tmp_path, stale().op(8, f="txn", key="4", value=steps)).subject == "the value 57 of key 4"


@pytest.mark.parametrize(("old", "new"), [(71, 75), (75, 71)])
def test_of_two_concurrent_writes_the_story_follows_that_of_the_proof(tmp_path: Path, old: int, new: int) -> None:
    history = Script().op(1, f="write", value=71).op(1, f="write", value=75).op(2, value=75).op(3, value=71).history()
    message = f"Process 2 read {old} at 2 s although {new} had been written over it"
    story = Stories(RunFolder(tmp_path), history).of(Anomaly("stale-read", message, tuple(range(len(history)))))
    assert story.subject == f"the value {new} of key x"


def message(at_s: float, route: str, text: str, arrived_s: float | None = None, **fields: Any) -> Entry:
    node, peer = route.split()
    arrived_ns = ns(at_s + 0.001 if arrived_s is None else arrived_s)
    return Entry(ns(at_s), "exchange", node, "", text, peer, arrived_ns=arrived_ns)._replace(**fields)


def outdated(reader: str = "n2") -> Script:
    """Writes 57 at 5 s, and reads 31 instead at 20 s, which was written at 4 s."""
    script = Script().op(5, f="write", key="4", value=57).op(20, reader, key="4", value=31)
    return script.op(4, f="write", key="4", value=31)


def test_a_primary_that_stopped_before_it_replicated_is_blamed_only_if_messages_show_that(tmp_path: Path) -> None:
    script = outdated().fault("kill-1", 5.02, 30, ["n1"])
    assert told(tmp_path, script).cause is None
    cause = told(tmp_path, script, messages=[message(4.1, "n1 n2", "SET 4 31")]).cause
    assert cause.faults == ("kill-1",) and "without waiting for n2. Only n1 had it" in cause.text


def test_an_older_value_that_arrives_later_is_blamed(tmp_path: Path) -> None:
    messages = [message(4.001, "n1 n2", "SET 4 31", arrived_s=6), message(5.001, "n1 n2", "SET 4 57")]
    assert "brought the older value 31 to n2 at 6.000 s" in told(tmp_path, outdated(), messages=messages).conclusion


@pytest.mark.parametrize(("stamp", "is_blamed"), [(1767225609000, True), (1767225604000, False)])
def test_timestamps_are_blamed_only_if_they_are_in_the_wrong_order(tmp_path: Path, stamp: int, is_blamed: bool) -> None:
    messages = [message(4.001, "n1 n2", f"SET 4 31 {stamp}"), message(5.001, "n1 n2", "SET 4 57 1767225605000")]
    assert ("later timestamp" in told(tmp_path, outdated(), messages=messages).conclusion) == is_blamed


def test_a_minority_that_acknowledges_is_told_from_one_that_reads(tmp_path: Path) -> None:
    writer = told(tmp_path, stale("n2").cut("partition-1", 4, 21, [["n1"], ["n2", "n3"]]))
    reader = told(tmp_path, stale("n2").cut("partition-1", 4, 21, [["n2"], ["n1", "n3"]]))
    assert "had cut it off from the majority" in writer.conclusion and "which had cut off n2" in reader.conclusion


def citing(script: Script, type: str, *processes: int) -> Anomaly:
    return Anomaly(type, "", tuple(op.index for op in script.history() if op.process in processes))


def counter(last: int) -> Script:
    """Adds 3 at 1 s and 4 at 3 s. The counter is read at 2 s, and at 9 s."""
    script = Script().op(9, key="0", value=last).op(1, f="add", key="0", value=3).op(2, key="0", value=3)
    return script.op(3, f="add", key="0", value=4, took=2)


@pytest.mark.parametrize(("last", "type"), [(3, "below-bounds"), (11, "above-bounds")])
def test_a_counter_is_blamed_on_the_only_restart_since_its_last_possible_value(
    tmp_path: Path, last: int, type: str
) -> None:
    script = counter(last).fault("kill-1", 1.5, 1.6, ["n1"]).fault("kill-2", 6, 7, ["n1"])
    story = told(tmp_path, script, anomaly=citing(script, type, 0))
    assert (story.subject, story.cause.faults) == ("counter 0", ("kill-2",))
    assert story.steps[-1].trouble.startswith("at least 4 too")
    script.fault("kill-3", 7.5, 8, ["n1"])
    assert told(tmp_path, script, anomaly=citing(script, type, 0)).cause is None


def test_a_counter_that_is_too_high_is_blamed_on_a_repeated_request(tmp_path: Path) -> None:
    messages = [message(3.001, "n1 n2", "POST /add/0 4", is_error=True), message(4, "n1 n2", "POST /add/0 4")]
    story = told(tmp_path, counter(11), messages=messages, anomaly=citing(counter(11), "above-bounds", 0))
    assert "had no reply to its request of 3.001 s, and sent it again at 4.000 s" in story.conclusion


def test_a_doubled_element_is_blamed_on_a_repeated_request(tmp_path: Path) -> None:
    script = Script().op(9, key="4", value=[57, 57]).op(3, f="add", key="4", value=57, took=2)
    messages = [message(3.001, "n1 n2", "ADD 4 57", is_error=True), message(4, "n1 n2", "ADD 4 57")]
    story = told(tmp_path, script, messages=messages, anomaly=citing(script, "duplicate", 0))
    assert story.subject == "the value 57 of key 4" and "sent it again at 4.000 s" in story.conclusion


@pytest.mark.parametrize(
    ("type", "later"),
    [
        ("lost", {"f": "poll", "value": [["poll", {"4": [[8, 58]]}]]}),
        ("inconsistent-offset", {"f": "send", "value": [["send", 4, [7, 58]]]}),
    ],
)
def test_a_message_of_a_log_is_followed(tmp_path: Path, type: str, later: dict[str, Any]) -> None:
    script = Script().op(5, f="send", key=None, value=[["send", 4, [7, 57]]]).op(9, key=None, **later)
    story = told(tmp_path, script.fault("kill-1", 6, 7, ["n1"]), anomaly=citing(script, type, 0, 1))
    assert (story.subject, story.cause.faults) == ("the value 57 of key 4", ("kill-1",))


@pytest.mark.parametrize(("sides", "blamed"), [(SIDES, ("partition-1",)), ([["n1", "n2"], ["n3"]], None), (None, ())])
def test_a_cycle_is_blamed_on_a_partition_only_between_its_nodes(tmp_path: Path, sides: Any, blamed: Any) -> None:
    script = Script()
    for node, read, written in (("n1", 1, 2), ("n2", 2, 1)):
        script.op(5, node, f="txn", key=None, value=[["r", read, []], ["append", written, 9]])
    history = (script.cut("partition-1", 4, 6, sides) if sides else script).history()
    first, second = (op.index for op in history if op.f == "txn" and op.type is Type.INVOKE)
    cycle = [{"from": first, "to": second}, {"from": second, "to": first}]
    story = told(tmp_path, script, anomaly=Anomaly("G2-item", "", (first, second), details={"cycle": cycle}))
    assert (story.cause and story.cause.faults) == blamed
    assert story.steps[-2].text == "T1 ends: [[r, 1, []], [append, 2, 9]]"


def test_a_read_that_returned_an_unfinished_write_is_blamed(tmp_path: Path) -> None:
    script = Script().op(5.1, key="4", value=57).op(5.2, "n2", key="4").op(5, f="write", key="4", value=57, took=1)
    story = told(tmp_path, script, messages=[message(5.001, "n1 n2", "SET 4 57", arrived_s=5.9)])
    assert "n1 returned the value to a reader while its write was unfinished, and only n1 had it" in story.conclusion


@pytest.mark.parametrize(("node", "blamed"), [("n1", ("kill-1",)), ("n2", None)])
def test_a_second_holder_of_a_lock_is_blamed_on_a_restart_of_its_node(tmp_path: Path, node: str, blamed: Any) -> None:
    script = Script().op(1, f="acquire", value=7).op(5, f="acquire", value=8).fault("kill-1", 2, 3, [node])
    story = told(tmp_path, script, anomaly=citing(script, "non-linearizable", 0, 1))
    assert (story.subject, story.cause and story.cause.faults) == ("the operations of the proof", blamed)


def test_a_write_is_not_called_unfinished_only_because_the_proof_cites_its_reads(tmp_path: Path) -> None:
    script = Script().op(5.1, key="4", value=57).op(5.2, "n2", key="4").op(5, f="write", key="4", value=57)
    story = told(tmp_path, script, messages=[message(5.001, "n1 n2", "SET 4 57", arrived_s=5.9)])
    assert story.cause.text.startswith("n1 acknowledged the value without waiting for n2")


def test_a_message_to_two_replicas_is_no_repeated_request(tmp_path: Path) -> None:
    script = Script().op(9, key="4", value=[57, 57]).op(3, f="add", key="4", value=57)
    messages = [message(3.001, f"n1 {peer}", "ADD 4 57", answered_ns=ns(3.004)) for peer in ("n2", "n3")]
    assert told(tmp_path, script, messages=messages, anomaly=citing(script, "duplicate", 0)).cause is None


@pytest.mark.parametrize(("amount", "is_repeat"), [(4, False), (2, True)])
def test_an_equal_addition_of_another_client_is_no_repeated_request(
    tmp_path: Path, amount: int, is_repeat: bool
) -> None:
    script = counter(20).op(3.9, f="add", key="0", value=amount, took=1)
    messages = [message(3.001, "n1 n2", "POST /add/0 4", is_error=True), message(4, "n1 n2", "POST /add/0 4")]
    story = told(tmp_path, script, messages=messages, anomaly=citing(script, "above-bounds", 0))
    assert ("sent it again" in story.conclusion) == is_repeat


@pytest.mark.parametrize(("node", "blamed"), [("n1", ("kill-1",)), ("n3", None)])
def test_among_several_faults_a_counter_is_blamed_only_on_a_restart_of_its_node(
    tmp_path: Path, node: str, blamed: Any
) -> None:
    script = counter(11).cut("partition-1", 2.5, 5, SIDES).fault("kill-1", 6, 7, [node])
    cause = told(tmp_path, script, anomaly=citing(script, "above-bounds", 0)).cause
    assert (cause and cause.faults) == blamed


def test_a_checksum_is_not_taken_for_a_timestamp(tmp_path: Path) -> None:
    messages = [message(4.001, "n1 n2", "SET 4 31 1902871133"), message(5.001, "n1 n2", "SET 4 57 1204418770")]
    assert "timestamp" not in told(tmp_path, outdated(), messages=messages).conclusion
