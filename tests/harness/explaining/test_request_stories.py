"""The story of a failed test follows the ID in its message through the requests."""

from pathlib import Path

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import Epoch, RunFolder
from splitbrain.harness.explaining.story import Story
from splitbrain.harness.history.operation import Type
from splitbrain.harness.timeline.entries import Entry
from tests.harness.explaining.logged_disks import LOST, Disk, late, long_load, message, text, told
from tests.support.histories import Script, ns

BOOKINGS = [
    message(1, "web db", "INSERT INTO tickets (seat) VALUES (7) RETURNING id", "id=3"),
    message(2, "web db", "INSERT INTO tickets (seat) VALUES (5) RETURNING id", "id=7"),
    message(3, "web bank", "POST /pay?ticket=7", **LOST),
    message(4, "web bank", "POST /pay?ticket=7"),
    message(5, "web bank", "POST /pay?ticket=77", **LOST),
    message(6, "web db", "GET guest:ann order-3f2a"),
]


def failure(script: Script, error: str) -> Anomaly:
    """Adds a command that runs on the node `tests`, and fails at 20 s."""
    script.op(0, "tests", Type.FAIL, f="command", took=20)
    row = next(op.index for op in script.history() if op.f == "command")
    details = {"command": "x", "node": "tests", "time_s": 20}
    return Anomaly("command-failed", f"x failed at 20 s: {error}", (row,), None, details)


def story(path: Path, error: str, calls: list[Entry], script: Script | None = None, disk: Disk | None = None) -> Story:
    script = script or Script()
    return told(path, script, disk, calls, failure(script, error))


def steps(path: Path, error: str, calls: list[Entry], script: Script | None = None) -> list[str]:
    return text(story(path, error, calls, script)).splitlines()


def log(path: Path, node: str, words: str, times_s: range) -> None:
    folder = RunFolder(path)
    folder.write_epoch(Epoch(0, 0))
    folder.output.write_text("".join(f"{ns(at_s)}\t{node}\tlog\t{words}\n" for at_s in times_s))


@pytest.mark.parametrize("error", ["FAILED tickets add up: 1, e.g. [7]", "ticket 7 was paid 2 times"])
def test_the_id_is_told_from_other_things_with_its_number(tmp_path: Path, error: str) -> None:
    calls = [message(0.5, "web db", "UPDATE rooms SET free = 7"), *BOOKINGS[1:]]
    assert [step for step in steps(tmp_path, error, calls, long_load()) if " sends " in step] == [
        "web sends db `INSERT INTO tickets (seat) VALUES (5) RETURNING id`, and gets `id=7`.",
        "web sends bank `POST /pay?ticket=7`; the reply `ok` does not get through.",
        "web sends bank `POST /pay?ticket=7`.",
        "web sends bank `POST /pay?ticket=77`; the reply `ok` does not get through.",
    ]


@pytest.mark.parametrize(("error", "id"), [("lost order-3f2a.", "order-3f2a"), ("no seat for 'ann'", "ann")])
def test_an_id_need_not_be_a_number(tmp_path: Path, error: str, id: str) -> None:
    assert story(tmp_path, error, BOOKINGS).subject == id


@pytest.mark.parametrize(
    "error", ["assert 7 == 3", "no ticket within 7 s", "7 tickets are lost", "lost: [9]", "lost tickets: 7", ""]
)
def test_a_quantity_is_not_taken_for_an_id(tmp_path: Path, error: str) -> None:
    assert story(tmp_path, error, BOOKINGS).subject == "the requests of the test"


def test_a_late_request_stands_out_among_many_and_arrives_in_its_turn(tmp_path: Path) -> None:
    reads = [message(number / 20, "web cache", "GET user:u1") for number in range(300)]
    writes = [late(1, "web cache", "SET user:u1 old", 9), message(5, "job cache", "DEL user:u1")]
    assert [step for step in steps(tmp_path, "u1 is stale", reads + writes) if "GET" not in step] == [
        "job sends cache `DEL user:u1`.",
        "cache only now gets `SET user:u1 old`, sent by web at 1.000 s, and replies `ok`.",
    ]


@pytest.mark.parametrize(("source", "is_shared"), [("#1", True), ("#2", False)])
def test_a_reply_after_an_unanswered_request_may_be_that_ones(tmp_path: Path, source: str, is_shared: bool) -> None:
    earlier = message(1, "web cache", "GET news", "", source=source, answered_ns=None)
    read = late(2, "web cache", "GET user:u1", 9, reply="3 4", source="#1")
    remark = "replies `3 4` (which may also answer an earlier request on that connection)"
    assert any(remark in step for step in steps(tmp_path, "u1 is stale", [earlier, read])) == is_shared


def test_a_long_poll_follows_the_message_that_it_returns(tmp_path: Path) -> None:
    poll = message(1, "job queue", "BLPOP jobs", "order-17", answered_ns=ns(1.06))
    assert steps(tmp_path, "lost order-17", [poll, message(1.05, "web queue", "RPUSH jobs order-17")]) == [
        "web sends queue `RPUSH jobs order-17`.",
        "job gets `order-17` from queue, in reply to `BLPOP jobs`, sent at 1.000 s.",
    ]


def test_a_second_charge_shows_the_disturbed_step_that_lacks_the_id(tmp_path: Path) -> None:
    calls = []
    for attempt, at_s in ((1, 1), (2, 5)):
        calls.append(message(at_s, "job db", "update outbox set due = now() returning key", "key=a17"))
        calls.append(message(at_s + 0.01, "job bank", f"POST /charges/a17 (Idempotency-Key: k{attempt})"))
    calls.append(late(1.03, "job db", "PREPARE delete from outbox where key = $1", 4))
    found = story(tmp_path, "a17 was charged 2 times", calls, Script().cut("partition-1", 1.02, 3, [["job"], ["db"]]))
    assert all(part in text(found) for part in ("Key: k1", "db only now gets `PREPARE delete", "Key: k2"))


def test_an_id_is_followed_into_the_files(tmp_path: Path) -> None:
    calls = [message(1, "tests n1", "POST /orders/order-17"), message(9, "tests n1", "GET /orders/order-17", "404")]
    script, disk = Script().fault("power-1", 3, 4, ["n1"]), Disk().at(1.0000005).write(b"order-17\n").at(3).lose(0)
    found = story(tmp_path, "order-17 is unpaid", calls, script, disk)
    assert "`log` on n1 lost unsynced data, including order-17; n1 never synced it." in text(found)


def test_a_failure_without_an_id_has_the_last_request_and_the_calls_behind_it(tmp_path: Path) -> None:
    calls = [message(1, "tests web", "GET /", "500 Error", answered_ns=ns(2)), message(1.1, "web db", "PING", **LOST)]
    assert [step.peer for step in story(tmp_path, "status 500", calls).steps] == ["db", "web"]


def test_a_failure_without_an_id_or_a_fault_shows_a_lost_update(tmp_path: Path) -> None:
    calls = [message(at_s, "web db", "GET /stock", "50") for at_s in (1, 1.001)]
    calls += [message(at_s, "web db", "PUT /stock 49") for at_s in (1.003, 1.004)]
    assert [step.time_ns for step in story(tmp_path, "the stock is wrong", calls).steps] == [c.time_ns for c in calls]


def test_an_older_run_has_a_story_too(tmp_path: Path) -> None:
    stored = Entry(ns(1), "exchange", "web", "", "Q·DELETE order-17·S", "db")
    assert steps(tmp_path, "lost order-17", [stored]) == ["web sends db `DELETE order-17`."]
