"""The stories of values, counters and cycles show what was recorded, and never infer an absence from a search."""

from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.protocol import EXCUSES_WRITES
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.story import STEPS_MAX, Stories
from splitbrain.harness.history.faults import Effect, FaultDescription, fault_spans
from splitbrain.harness.history.operation import Type
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.replay.replayers import KeepingTap
from splitbrain.harness.timeline import exchanges
from splitbrain.harness.traffic.messages import Fate
from tests.harness.explaining.logged_disks import LOST, faults, late, message, text, told
from tests.support.histories import Script, applied, ns, record

SIDES = [["n1"], ["n2"]]
UNDELIVERED: dict[str, Any] = LOST | {"outcome": "never arrived", "arrived_ns": None}


def stale(reader: str = "n1") -> Script:
    """Writes 57 at 5 s, and misses it at 20 s."""
    return Script().op(5, f="write", key="4", value=57).op(20, reader, key="4")


def outdated(reader: str = "n2") -> Script:
    """Writes 57 at 5 s, and reads 31 instead at 20 s, which was written at 4 s."""
    script = Script().op(5, f="write", key="4", value=57).op(20, reader, key="4", value=31)
    return script.op(4, f="write", key="4", value=31)


def citing(script: Script, *processes: int, says: str = "", type: str = "a-plugins-own") -> Anomaly:
    return Anomaly(type, says, tuple(op.index for op in script.history() if op.process in processes))


def many_kills(script: Script) -> Script:
    for number, at_s in enumerate((1, 2, 6, 12), 1):
        script.fault(f"kill-{number}", at_s, at_s + 0.5, ["n1"])
    return script


def test_a_register_is_followed_to_its_latest_value(tmp_path: Path) -> None:
    story = told(tmp_path, many_kills(stale().op(8, f="write", key="4", value=58)))
    assert story.subject == "the value 58 of key 4"


def test_a_lost_element_is_told_with_the_final_read_and_the_wait(tmp_path: Path) -> None:
    script = Script().op(1, f="add", key="4", value=57).op(95, key="4", value=[31])
    says = "57 is missing; splitbrain waited 90 s for the system to settle"
    story = told(tmp_path, script.phase("final", 94), anomaly=citing(script, 0, 1, says=says, type="lost"))
    assert text(story).endswith("on n1 lacks 57: it returns [31], after splitbrain has waited 90 s.")


def test_a_padded_value_is_said_to_be_padded(tmp_path: Path) -> None:
    stored.write_plan(RunFolder(tmp_path), Plan.build({"target": "raft", "value_size": 5120}))
    assert "the write of 57 to key 4 (a value padded to 5,120 bytes)." in text(told(tmp_path, stale()))


def test_a_signal_is_told_when_it_is_sent(tmp_path: Path) -> None:
    description = FaultDescription({Effect.RESTARTS}, "Stop {nodes} with {signal}", "start again").to_json()
    resolved = {"nodes": ["n1"], "signal": "SIGTERM"}
    fault = {"fault": "restart-1", "description": description, "resolved": resolved, "nodes": {"n1": applied()}}
    script = stale().nemesis(6, "start-restart", fault, done=10).nemesis(10, "stop-restart", fault, done=10.1)
    [step] = [step for step in told(tmp_path, script).steps if step.fault]
    assert (step.time_ns, step.sentence) == (ns(6), "splitbrain stops n1 with SIGTERM; it has exited by 10.000 s.")


def test_an_old_reply_that_arrives_during_the_wrong_read_is_told(tmp_path: Path) -> None:
    heartbeat = replace(late(17, "n1 n2", '{"type":"appended","term":1}', 20.005), reply="", plain_reply="")
    steps = text(told(tmp_path, stale("n2"), messages=[heartbeat, message(20.001, "n2 n1", "append", **UNDELIVERED)]))
    assert "n2 only now gets `{type: appended, term: 1}`, sent by n1 at 17.000 s." in steps
    assert "without" not in steps.splitlines()[-1]


def test_a_message_to_a_paused_node_waits_there(tmp_path: Path) -> None:
    tap = KeepingTap([], ns(30), lambda body: body)
    tap.epoch_ns = 0
    held = tap.sent("n1", "n2", {"key": 4, "value": 57}, ns(5.001))
    tap.ended(held, ns(5.002), Fate.HELD)
    story = told(tmp_path, stale("n2").fault("pause-1", 4, 7, ["n2"]), messages=list(tap.entries(["n1", "n2"])))
    assert "n1 sends n2 `{key: 4, value: 57}`, which waits there until n2 resumes at 7.000 s." in text(story)


@pytest.mark.parametrize(
    ("outcome", "ending"),
    [
        ("dropped by partition-1", ", which is lost."),
        ("never arrived", ", which does not arrive."),
        ("the node was down", ", but n2 is down."),
        ("held at a paused node", "."),
    ],
)
def test_an_undelivered_message_has_only_its_recorded_fate(tmp_path: Path, outcome: str, ending: str) -> None:
    undelivered = message(5.001, "n1 n2", "SET 4 57", **UNDELIVERED | {"outcome": outcome})
    assert f"n1 sends n2 `SET 4 57`{ending}\n" in text(told(tmp_path, stale("n2"), messages=[undelivered]))


@pytest.mark.parametrize("steps", [[1], [["delete", 4]], [["cas", 4, 1, 2]], [[[], 4, 1]]])
def test_a_transaction_of_another_form_is_skipped(tmp_path: Path, steps: list[Any]) -> None:
    assert told(tmp_path, stale().op(8, f="txn", key="4", value=steps)).subject == "the value 57 of key 4"


@pytest.mark.parametrize(("old", "new"), [(71, 75), (75, 71)])
def test_of_two_concurrent_writes_the_story_follows_that_of_the_proof(tmp_path: Path, old: int, new: int) -> None:
    history = Script().op(1, f="write", value=71).op(1, f="write", value=75).op(2, value=75).op(3, value=71).history()
    says = f"Process 2 read {old} at 2 s although {new} had been written over it"
    story = Stories(RunFolder(tmp_path), history).of(Anomaly("stale-read", says, tuple(range(len(history)))))
    assert story.subject == f"the value {new} of key x"


def test_an_older_value_that_arrives_later_is_shown(tmp_path: Path) -> None:
    messages = [late(4.001, "n1 n2", "SET 4 31", 6), message(5.001, "n1 n2", "SET 4 57")]
    assert "n2 only now gets `SET 4 31`, sent by n1 at 4.001 s" in text(told(tmp_path, outdated(), None, messages))


def test_under_a_wrong_clock_both_timestamps_are_shown(tmp_path: Path) -> None:
    messages = [message(4.001, "n1 n2", "SET 4 31 1767225609000"), message(5.001, "n1 n2", "SET 4 57 1767225605000")]
    story = told(tmp_path, outdated().fault("clock-1", 3, 4.5, ["n1"]), messages=messages)
    assert "1767225609000" in text(story) and "1767225605000" in text(story)
    assert faults(story) == ["clock-1"]


def test_a_read_of_an_unfinished_write_is_a_step(tmp_path: Path) -> None:
    script = Script().op(5.1, key="4", value=57).op(5.2, "n2", key="4").op(5, f="write", key="4", value=57, took=1)
    assert text(told(tmp_path, script, messages=[late(5.001, "n1 n2", "SET 4 57", 5.9)])).splitlines() == [
        "The write of 57 to key 4 begins on n1, and is not acknowledged in time.",
        "A read of key 4 on n1 returns 57.",
        "A read of key 4 on n2 returns null, without sending a request to another node.",
        "n2 only now gets `SET 4 57`, sent by n1 at 5.001 s, and replies `ok`.",
    ]


def counter(last: int) -> Script:
    """Adds 3 at 1 s and 4 at 3 s. The counter is read at 2 s, and at 9 s."""
    script = Script().op(9, key="0", value=last).op(1, f="add", key="0", value=3).op(2, key="0", value=3)
    return script.op(3, f="add", key="0", value=4, took=2)


@pytest.mark.parametrize(("last", "total"), [(3, "at least 7"), (11, "at most 7")])
def test_a_counter_is_told_from_its_last_possible_value(tmp_path: Path, last: int, total: str) -> None:
    script = counter(last).fault("kill-1", 1.5, 1.6, ["n1"]).fault("kill-2", 6, 7, ["n1"])
    story = told(tmp_path, script, anomaly=citing(script, 0))
    assert story.subject == "counter 0" and "A read of key 0 on n1 returns 3, which is possible." in text(story)
    assert story.headline == f"Counter 0 was {last}, although its additions came to {total}."


@pytest.mark.parametrize("f", ["add", "order", "a-plugins-change"])
def test_a_doubled_value_shows_the_lost_reply_and_the_repeat_whatever_its_type(tmp_path: Path, f: str) -> None:
    script = Script().op(9, key="4", value=[57, 57]).op(3, f=f, key="4", value=57, took=2)
    messages = [message(3.001, "n1 db", "ADD 4 57", **LOST), message(4, "n1 db", "ADD 4 57")]
    messages += [message(6, "n1 db", "LIST 4", "57 57", **LOST)]
    story = told(tmp_path, script, messages=messages, anomaly=citing(script, 0, says="57 appears 2 times"))
    assert story.headline == "The value 57 of key 4 was written once, but returned twice."
    assert "does not get through.\nn1 sends db `ADD 4 57`." in text(story)
    assert not any(step.is_trouble and "LIST" in step.sentence for step in story.steps)


def test_a_message_that_is_taken_twice_shows_both_deliveries(tmp_path: Path) -> None:
    script = Script().op(3, f="dequeue", value=57).op(9, f="dequeue", value=57).op(1, f="enqueue", value=57)
    script.fault("kill-1", 2, 2.5, ["n1"]).fault("kill-2", 6, 7, ["n1"])
    story = told(tmp_path, script, anomaly=citing(script, 0, 1, says="57 was delivered twice"))
    assert "returns 57 once." in text(story) and story.steps[-1].sentence.endswith("returns 57 again.")


@pytest.mark.parametrize(
    ("key", "outcome", "headline"),
    [
        ("7", Type.OK, "A read of key 4 returned 57, which was written to key 7."),
        ("4", Type.FAIL, "The write of 57 to key 4 was reported as failed, but took effect."),
    ],
)
def test_an_unexpected_value_is_traced_to_its_write(tmp_path: Path, key: str, outcome: Type, headline: str) -> None:
    script = Script().op(9, key="4", value=57).op(3, type=outcome, f="write", key=key, value=57)
    assert told(tmp_path, script, anomaly=citing(script, 0, says="Process 4 read 57")).headline == headline


@pytest.mark.parametrize(
    ("type", "later"),
    [
        ("lost", {"f": "poll", "value": [["poll", {"4": [[8, 58]]}]]}),
        ("inconsistent-offset", {"f": "send", "value": [["send", 4, [7, 58]]]}),
    ],
)
def test_a_message_of_a_log_is_followed(tmp_path: Path, type: str, later: dict[str, Any]) -> None:
    script = Script().op(5, f="send", key=None, value=[["send", 4, [7, 57]]]).op(9, key=None, **later)
    story = told(tmp_path, script.fault("kill-1", 6, 7, ["n1"]), anomaly=citing(script, 0, 1, type=type))
    assert (story.subject, faults(story)) == ("the value 57 of key 4", ["kill-1"])


def test_a_cycle_names_its_transactions_and_the_partition_between_them(tmp_path: Path) -> None:
    script = Script()
    for node, read, written in (("n1", 1, 2), ("n2", 2, 1)):
        script.op(5, node, f="txn", key=None, value=[["r", read, []], ["append", written, 9]])
    history = script.cut("partition-1", 4, 6, SIDES).history()
    first, second = (op.index for op in history if op.f == "txn" and op.type is Type.INVOKE)
    cycle = [{"from": first, "to": second}, {"from": second, "to": first}]
    story = told(tmp_path, script, anomaly=Anomaly("G2-item", "", (first, second), details={"cycle": cycle}))
    assert story.steps[0].sentence == "splitbrain cuts n1 off from n2, until 6.000 s."
    assert story.steps[-2].sentence == "n1 commits T1, begun at 5.000 s: `[[r, 1, []], [append, 2, 9]]`."


def test_a_second_holder_of_a_lock_is_told_with_the_restarts_in_between(tmp_path: Path) -> None:
    script = Script().op(1, f="acquire", value=7).op(5, f="acquire", value=8)
    script.fault("kill-1", 2, 3, ["n1"]).fault("kill-2", 3.5, 4, ["n2"])
    story = told(tmp_path, script, anomaly=citing(script, 0, 1))
    assert (story.subject, faults(story)) == ("the operations of the proof", ["kill-1", "kill-2"])


@pytest.mark.parametrize("seed", range(40))
def test_any_proof_gets_a_short_story_in_order_with_only_its_confirmed_faults_marked(tmp_path: Path, seed: int) -> None:
    random, script, nodes = Random(seed), Script(), ["n1", "n2", "db"]
    values = [None, 7, 57, "a17", [], [57, 57], [7, [57]], [["r", 4, None], ["append", 4, 57]], {"a": 1}]
    for _ in range(12):
        f = random.choice(["read", "read", "write", "add", "cas", "txn", "dequeue", "enqueue", "own"])
        outcome = random.choice([Type.OK] * 4 + [Type.FAIL, Type.INFO, None])
        key, took = random.choice(["4", "4", None]), random.choice([0.01, 2])
        script.op(
            random.uniform(0, 9), random.choice(nodes), outcome, f=f, key=key, value=random.choice(values), took=took
        )
    for number, family in enumerate(random.choices(["kill", "power", "pause", "clock", "disk"], k=4)):
        at_s = random.uniform(0, 9)
        script.fault(f"{family}-{number}", at_s, at_s + 1, [random.choice(nodes)], worker=number)
    messages = [
        message(random.uniform(0, 9), " ".join(random.sample(nodes, 2)), words, **random.choice([{}, LOST]))
        for words in random.choices(["SET 4 57", "GET 4", "SET 4 7", "COMMIT", "POST /a17"], k=30)
    ]
    anomaly = citing(script, *random.sample(range(12), random.randint(1, 6)), says=random.choice(["57", "a17", ""]))
    needed = [fault.id for fault in random.sample(fault_spans(script.history()), random.randint(0, 2))]
    story = told(tmp_path, script, messages=messages, anomaly=anomaly, confirmed=needed)
    times_ns = [step.time_ns for step in story.steps]
    assert times_ns == sorted(times_ns)
    assert len(story.steps) <= STEPS_MAX
    assert all(step.sentence.endswith(".") for step in story.steps)
    assert {step.fault for step in story.steps if step.fault and step.is_trouble} == set(needed) & set(faults(story))


def test_a_one_way_request_counts_as_asking_another_node(tmp_path: Path) -> None:
    request = message(20, "client n2", "read 4")
    one_way = [message(20.001, "n2 n1", "read 4", "", answered_ns=None), message(20.002, "n1 n2", "null", "")]
    assert text(told(tmp_path, stale("n2"), messages=[request, *one_way])).endswith("on n2 returns null.")
    alone = [request, message(3, "n2 n1", "hello")]
    story = told(tmp_path, stale("n2"), messages=alone)
    assert text(story).endswith("on n2 returns null, without sending a request to another node.")


def test_a_recording_with_gaps_shows_no_absence(tmp_path: Path) -> None:
    script = stale("n2")
    exchanges.write_exchanges(RunFolder(tmp_path), [message(3, "n2 n1", "hello")], [f"9 {exchanges.OMITTED_NOTE}."])
    story = Stories(RunFolder(tmp_path), script.history()).of(citing(script, 0, 1, type="stale-read"))
    assert "without" not in text(story)


def differing(**copies: str | None) -> Anomaly:
    return Anomaly("different-replicas", "the copies differ", details={"values": {"kv/4": copies}})


@pytest.mark.parametrize(
    ("f", "copies", "headline"),
    [
        ("write", {"n1": "57 (version 2)", "n2": "31 (version 1)"}, "n1 has the value 57 of key 4, but n2 lacks it."),
        ("write", {"n1": None, "n2": "31"}, "n2 has the value 31 of key 4, but n1 lacks it."),
        ("add", {"n1": "[31, 57]", "n2": "[57]"}, "n1 has the value 31 of key 4, but n2 lacks it."),
        ("add", {"n1": "[31, 57, ...", "n2": "[57, 60, ..."}, "31 of key 4, but n2 lacks it in that place."),
    ],
)
def test_copies_that_differ_are_told_by_the_value_in_which_they_differ(
    tmp_path: Path, f: str, copies: dict[str, str | None], headline: str
) -> None:
    script = Script().op(4, f=f, key="4", value=31).op(5, f=f, key="4", value=57).op(6, f=f, key="9", value=2)
    story = told(tmp_path, script.cut("partition-1", 3, 7, SIDES), anomaly=differing(**copies))
    assert story.headline.endswith(headline)
    assert faults(story) == ["partition-1"]


@pytest.mark.parametrize("copies", [{"n1": "[31, 57]", "n2": "[57, 31]"}, {"n1": "a9f3", "n2": "77b0"}])
def test_no_value_is_said_to_be_missing_from_copies_that_differ_otherwise(
    tmp_path: Path, copies: dict[str, str]
) -> None:
    script = Script().op(4, f="add", key="4", value=31).op(5, f="add", key="4", value=57)
    story = told(tmp_path, script.cut("partition-1", 3, 7, SIDES), anomaly=differing(**copies))
    assert (story.headline, "lacks" in text(story)) == ("", False)


@pytest.mark.parametrize(("answered_s", "is_told"), [(7, True), (4, False)])
def test_a_read_that_outlasts_the_write_is_told(tmp_path: Path, answered_s: float, is_told: bool) -> None:
    read = message(3, "n1 db", "GET /prices/4", "null", answered_ns=ns(answered_s))
    story = told(tmp_path, stale(), messages=[read, message(5.001, "n1 db", "PUT /prices/4 57")])
    assert (
        "n1 gets `null` from db, in reply to `GET /prices/4`, sent at 3.000 s."
        in text(story).partition("write of 57")[2]
    ) == is_told


def test_a_value_that_the_node_had_returned_gives_way_to_the_latest_write(tmp_path: Path) -> None:
    script = stale().op(6, key="4", value=57).op(9, f="write", key="4", value=58)
    assert told(tmp_path, script).subject == "the value 58 of key 4"


def test_a_read_is_told_on_the_node_that_answered_it(tmp_path: Path) -> None:
    write, acknowledgement, read, answer = stale("n1").history()
    history = record([(write, acknowledgement), (read, answer._replace(node="n2"))])
    story = Stories(RunFolder(tmp_path), history).of(Anomaly("stale-read", "", (0, 1, 2, 3)))
    assert "A read of key 4 on n2 returns null." in text(story)


@pytest.mark.parametrize(("details", "followed"), [({}, 57), ({EXCUSES_WRITES: True}, 31)])
def test_a_register_is_not_followed_to_a_write_that_the_claim_may_excuse(
    tmp_path: Path, details: dict[str, bool], followed: int
) -> None:
    script = Script().op(1, f="write", key="4", value=31).op(20, key="4").op(5, f="write", key="4", value=57)
    script.fault("kill-1", 6, 7, ["n1"])
    anomaly = replace(citing(script, 0, 1, type="lost-write"), details=details)
    assert f"n1 acknowledges the write of {followed} to key 4." in text(told(tmp_path, script, anomaly=anomaly))
