"""The story of a failed test follows the ID in its message through the requests."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness._explaining.story.steps import Story
from splitbrain.harness._explaining.story.telling import Stories
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.running._timeline import exchanges
from splitbrain.harness.running._timeline.entries import Entry
from splitbrain.harness.running.run_directory import Epoch, RunFolder
from tests.harness.explaining.logged_disks import LOST, Disk, late, message, text, told
from tests.histories import Script, applied, ns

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


@pytest.mark.parametrize("error", ["FAILED tickets add up: 1, e.g. [7]", "ticket 7 was paid 2 times", "twice: [7]"])
def test_the_id_is_told_from_other_things_with_its_number(tmp_path: Path, error: str) -> None:
    assert story(tmp_path, error, BOOKINGS).subject == "ticket 7"
    assert steps(tmp_path, error, BOOKINGS) == [
        "web sends db `INSERT INTO tickets (seat) VALUES (5) RETURNING id`, and gets `id=7`.",
        "web sends bank `POST /pay?ticket=7`; bank handles it, but the reply is lost.",
        "web sends bank the same request as at 3.000 s.",
    ]


def test_a_bare_number_means_an_issued_id_rather_than_a_common_value(tmp_path: Path) -> None:
    calls = [
        message(1, "web db", "INSERT INTO tickets (seat) VALUES (7) RETURNING id", "id=7"),
        message(2, "user web", "GET /seats/7", **LOST),
    ]
    assert story(tmp_path, "unfinished: [7]", calls).subject == "ticket 7"


@pytest.mark.parametrize(("error", "id"), [("lost order-3f2a.", "order-3f2a"), ("no seat for 'ann'", "ann")])
def test_an_id_need_not_be_a_number(tmp_path: Path, error: str, id: str) -> None:
    assert story(tmp_path, error, BOOKINGS).subject == id


@pytest.mark.parametrize(
    "error", ["assert 7 == 3", "no ticket within 7 s", "7 tickets are lost", "lost: [9]", "lost tickets: 7", ""]
)
def test_a_failure_without_a_known_id_or_a_fault_has_no_story(tmp_path: Path, error: str) -> None:
    assert story(tmp_path, error, BOOKINGS) is None


def test_a_plugins_checker_that_only_names_an_id_gets_the_same_story(tmp_path: Path) -> None:
    script = Script().op(9, "web")
    own = told(tmp_path, script, messages=BOOKINGS, anomaly=Anomaly("oversold", "ticket 7 was sold twice"))
    assert text(own).splitlines() == steps(tmp_path, "ticket 7", BOOKINGS)


def test_a_late_request_stands_out_among_many_and_arrives_in_its_turn(tmp_path: Path) -> None:
    reads = [message(number / 20, "web cache", "GET user:u1") for number in range(300)]
    writes = [late(1, "web cache", "SET user:u1 old", 9), message(5, "job cache", "DEL user:u1")]
    assert [step for step in steps(tmp_path, "u1 is stale", reads + writes) if "GET" not in step] == [
        "job sends cache `DEL user:u1`.",
        "cache only now gets `SET user:u1 old`, which web sent at 1.000 s.",
    ]


def test_a_long_poll_follows_the_message_that_it_returns(tmp_path: Path) -> None:
    poll = message(1, "job queue", "BLPOP jobs", "order-17", answered_ns=ns(1.06))
    assert steps(tmp_path, "lost order-17", [poll, message(1.05, "web queue", "RPUSH jobs order-17")]) == [
        "web sends queue `RPUSH jobs order-17`.",
        "job sends queue `BLPOP jobs`, and gets `order-17`.",
    ]


def test_an_id_and_an_error_are_followed_through_a_service(tmp_path: Path) -> None:
    log(tmp_path, "web", "ERROR cannot resolve bank", range(2, 3))
    calls = [
        message(1, "user web", "DELETE /trips/7", "500 Error", answered_ns=ns(3)),
        message(1.01, "user web", "GET /news"),
        message(1.50, "web db", "DELETE FROM seats WHERE ticket = 7"),
        message(1.52, "web bank", "POST /credit", **LOST),
    ]
    assert steps(tmp_path, "trip 7 was not paid back", calls) == [
        "user sends web `DELETE /trips/7`, and gets `500 Error`.",
        "web sends db `DELETE FROM seats WHERE ticket = 7`.",
        "web sends bank `POST /credit`; bank handles it, but the reply is lost.",
        "web logs `ERROR cannot resolve bank`.",
    ]


@pytest.mark.parametrize(("healed_s", "is_shown"), [(3, True), (19, False)])
def test_an_error_that_outlasts_the_faults_is_a_step(tmp_path: Path, healed_s: float, is_shown: bool) -> None:
    log(tmp_path, "web", "ERROR closed", range(3, 20))
    script = Script().fault("kill-1", 2.5, healed_s, ["db"])
    assert ("web logs `ERROR closed`." in steps(tmp_path, "ticket 7", BOOKINGS[:2], script)) == is_shown


def test_a_row_of_a_result_is_read_by_the_columns_of_the_first(tmp_path: Path) -> None:
    rows = enumerate(["3, 7", "7, 3"])
    calls = [message(at_s, "web db", "SELECT * FROM tickets", f"id=1, seat=2; {row}") for at_s, row in rows]
    assert steps(tmp_path, "ticket 7", calls) == [
        "web sends db `SELECT * FROM tickets`, and gets `id=1, seat=2; 7, 3`."
    ]


def test_a_race_stands_out_among_harmless_faults(tmp_path: Path) -> None:
    harmless = [message(at_s / 2, "web cache", "GET show:7", **LOST) for at_s in range(10, 30)]
    race = [
        message(1.00, "web db", "SELECT seats FROM shows WHERE id = 7", "9", answered_ns=ns(1.08)),
        message(1.05, "job db", "UPDATE shows SET seats = 6 WHERE id = 7"),
        message(1.08, "web db", "UPDATE shows SET seats = 8 WHERE id = 7"),
    ]
    shown = story(tmp_path, "show 7 has too many seats", race + harmless).steps
    assert [step.time_ns for step in shown[:3]] == [call.time_ns for call in race] and len(shown) <= 5


def test_a_request_that_other_ids_got_is_missed_unless_the_recording_has_gaps(tmp_path: Path) -> None:
    calls = [message(id, "web db", f"DELETE FROM tickets WHERE id = {id}") for id in (5, 6, 7)]
    calls += [message(id + 0.1, "web bank", f"POST /credit?ticket={id}") for id in (5, 6)]
    assert "no request" not in text(story(tmp_path, "ticket 6", calls))
    missing = "web has sent bank no request for ticket 7 like `POST /credit?ticket=5` for ticket 5."
    assert steps(tmp_path, "ticket 7", calls)[-1] == missing
    exchanges.write(RunFolder(tmp_path), calls, ["9 messages exceed the limit."])
    anomaly = failure(script := Script(), "ticket 7")
    assert missing not in text(Stories(RunFolder(tmp_path), script.history()).of(anomaly))


@pytest.mark.parametrize("id", ["5MKZQNGI", "LLQMDOUM"])
@pytest.mark.parametrize("field", ["(Idempotency-Key: {})", '{{"request_id": "{}"}}'])
def test_a_repeat_shows_what_differs_and_other_ids_are_left_out(tmp_path: Path, id: str, field: str) -> None:
    calls = [
        message(0.98, "job bank", f"POST /charges/OTHER123 {field.format('a0')}"),
        message(1.00, "job bank", f"POST /charges/{id} {field.format('a1')}", **LOST),
        message(3.98, "job bank", f"POST /charges/OTHER456 {field.format('a3')}"),
        message(4.00, "job bank", f"POST /charges/{id} {field.format('a2')}"),
    ]
    script = Script().fault("kill-1", 1.01, 2, ["job"])
    first, fault, second = steps(tmp_path, f"books_test.go:32: order {id} was charged 2 times", calls, script)
    assert "a1" in first and "kill-1" in fault and second.endswith(" a2 instead of a1.")


def test_a_second_charge_shows_the_disturbed_step_that_lacks_the_id(tmp_path: Path) -> None:
    calls = []
    for attempt, at_s in ((1, 1), (2, 5)):
        calls.append(message(at_s, "job db", "update outbox set due = now() returning key", "key=a17"))
        calls.append(message(at_s + 0.01, "job bank", f"POST /charges/a17 (Idempotency-Key: k{attempt})"))
    calls.append(late(1.03, "job db", "PREPARE delete from outbox where key = $1", 4))
    found = story(tmp_path, "a17 was charged 2 times", calls, Script().cut("partition-1", 1.02, 3, [["job"], ["db"]]))
    assert "k2 instead of k1" in text(found) and found.suspicion.startswith("partition-1 delayed `PREPARE delete")


@pytest.mark.parametrize(("connection", "is_reused"), [("#1", True), ("#2", False)])
def test_replies_are_crossed_only_on_one_connection(tmp_path: Path, connection: str, is_reused: bool) -> None:
    calls = [late(1, "web db", "GET u17", 1.3, source="#1"), message(1.4, "web db", "GET u18", source=connection)]
    assert ("on the same connection as at 1.000 s" in text(story(tmp_path, "got u17, want u18", calls))) == is_reused


def test_an_id_is_followed_into_the_files(tmp_path: Path) -> None:
    calls = [message(1, "tests n1", "POST /orders/order-17"), message(9, "tests n1", "GET /orders/order-17", "404")]
    script, disk = Script().fault("power-1", 3, 4, ["n1"]), Disk().at(1.0000005).write(b"order-17\n").at(3).lose(0)
    found = story(tmp_path, "order-17 is unpaid", calls, script, disk)
    assert found.suspicion == "power-1 took order-17 from `log` on n1."


def test_a_stop_between_two_steps_of_a_task_is_suspected(tmp_path: Path) -> None:
    calls = [message(at_s, "web db", f"INSERT order-{at_s}") for at_s in (1, 5, 9)]
    calls += [message(at_s + 0.01, "web queue", f"RPUSH jobs order-{at_s}") for at_s in (1, 5)]
    script = Script().fault("kill-1", 3, 4, ["web"]).fault("kill-2", 9.001, 10, ["web"])
    found = story(tmp_path, "order-9 was not sent", calls, script)
    assert found.suspects == ("kill-2",) and "web has sent queue no request for order-9" in text(found)


def test_a_failure_without_an_id_has_the_last_request_if_that_went_wrong(tmp_path: Path) -> None:
    calls = [message(1, "tests web", "GET /", "500 Error", answered_ns=ns(2)), message(1.1, "web db", "PING", **LOST)]
    assert [step.peer for step in story(tmp_path, "status 500", calls).steps] == ["web", "db"]
    assert story(tmp_path, "the sum is wrong", [message(1, "tests web", "GET /")]) is None


def test_a_sweep_is_blamed_for_its_own_request_if_the_load_starts_late(tmp_path: Path) -> None:
    hit = {"request": "LREM jobs order", "caller": "job", "callee": "queue", "behaviour": "lose-reply"}
    fault: dict[str, Any] = {"fault": "sweep-1", "draw": {"at_s": 1}, "resolved": hit, "nodes": {"queue": applied()}}
    script = Script().phase("load", 0.002).nemesis(1.005, "start-sweep", fault, done=1.005)
    calls = [
        message(0.997, "job queue", "LINDEX jobs 0", "order-17"),
        message(1.002, "job queue", "LREM jobs 1 order-17", **LOST),
    ]
    hit_steps = [step for step in story(tmp_path, "lost order-17", calls, script).steps if step.fault == "sweep-1"]
    assert ["LREM" in step.sentence for step in hit_steps] == [True]


def test_a_test_without_an_id_has_the_story_of_the_request_that_it_intercepted(tmp_path: Path) -> None:
    hit = {"request": "POST charges HTTP", "caller": "shop", "callee": "bank", "behaviour": "lose-reply"}
    fault: dict[str, Any] = {
        "fault": "sweep-1",
        "draw": {"in_test": True},
        "resolved": hit,
        "nodes": {"bank": applied()},
    }
    calls = [message(1, "shop bank", "POST /charges", **LOST), message(2, "shop bank", "POST /charges")]
    found = story(tmp_path, "2 !== 1", calls, Script().nemesis(1.1, "start-sweep", fault, done=1.1))
    assert (found.subject, [step.fault for step in found.steps]) == ("the requests of the test", ["sweep-1", ""])


def test_an_older_run_has_a_story_too(tmp_path: Path) -> None:
    stored = Entry(ns(1), "exchange", "web", "", "Q·DELETE order-17·S", "db")
    assert steps(tmp_path, "lost order-17", [stored]) == ["web sends db `DELETE order-17`."]
