"""The story of an application's failure: which exchanges it has, and how a report opens with it."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.checkers.exit_codes import ExitCodes
from splitbrain.harness._explaining.story.requests import STEPS_MAX
from splitbrain.harness._explaining.story.telling import Stories
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.running._timeline import exchanges
from splitbrain.harness.running._timeline.entries import Entry
from splitbrain.harness.running.run_directory import Epoch, RunFolder
from splitbrain.reports.data import ClaimRecord, RunData
from splitbrain.reports.html import report
from tests import histories
from tests.observations import Script
from tests.reports.axe import judge
from tests.reports.chromium import Chromium
from tests.reports.markup import parse
from tests.reports.synthetic import SECOND, failing


def call(at_s: float, route: str, text: str, reply: str = "ok", **fields: Any) -> Entry:
    (node, peer), time_ns = route.split(), round(at_s * SECOND)
    usual = {"plain_text": text, "plain_reply": reply, "arrived_ns": time_ns + 1000, "answered_ns": time_ns + 2000}
    return Entry(time_ns, "exchange", node, "", text, peer, reply)._replace(**usual | fields)


LOST: dict[str, Any] = {"outcome": "the reply never arrived", "is_error": True, "answered_ns": None}
BOOKINGS = [
    call(1, "web db", "INSERT INTO tickets (seat) VALUES (7) RETURNING id", "id=3"),
    call(2, "web db", "INSERT INTO tickets (seat) VALUES (5) RETURNING id", "id=7"),
    call(3, "web bank", "POST /pay?ticket=7", **LOST),
    call(4, "web bank", "POST /pay?ticket=7"),
    call(5, "web bank", "POST /pay?ticket=77", **LOST),
    call(6, "web db", "GET guest:ann order-3f2a"),
]


def failed(path: Path, text: str, calls: list[Entry], script: Script | None = None) -> RunData:
    script = (script or Script()).mark(19, "requests", {"at_ms": [0, 100], "sent": [150, 50], "served": [150, 40]})
    history = script.command(20, 21, "audit", Type.FAIL, {"status": 1, "text": text, "log": [text]}).history()
    result = ExitCodes().check(history, budget=Budget())
    exchanges.write(RunFolder(path), calls, [])
    claim = ClaimRecord("exit-codes", "exit-codes", result.verdict, anomalies=tuple(result.anomalies))
    return replace(failing(), history=history, claims=[claim], faults=[], folder=RunFolder(path))


def told(run: RunData) -> list[str]:
    """Returns the lines that follow the conclusion."""
    return [" ".join(line.split()) for line in Stories(run.folder, run.history).lines(run.anomalies[0][1])[1:]]


def conclusion(run: RunData) -> str:
    return Stories(run.folder, run.history).lines(run.anomalies[0][1])[0]


@pytest.mark.parametrize("text", ["FAILED tickets add up: 1, e.g. [7]", "ticket 7 was paid 2 times", "twice: [7]"])
def test_the_id_is_told_from_other_things_with_its_number(tmp_path: Path, text: str) -> None:
    assert told(failed(tmp_path, text, BOOKINGS)) == [
        "What happened to ticket 7:",
        "2.000 s web → db INSERT INTO tickets (seat) VALUES (5) RETURNING id ⇒ id=7",
        "3.000 s web → bank POST /pay?ticket=7 ⇒ ok ✗ the reply never arrived",
        "4.000 s web → bank POST /pay?ticket=7 ⇒ ok ↻ repeats 3.000 s",
    ]


def test_a_bare_number_means_an_issued_id_rather_than_a_common_value(tmp_path: Path) -> None:
    calls = [
        call(1, "web db", "INSERT INTO tickets (seat) VALUES (7) RETURNING id", "id=7"),
        call(2, "user web", "GET /seats/7", **LOST),
    ]
    assert told(failed(tmp_path, "unfinished: [7]", calls))[0] == "What happened to ticket 7:"


@pytest.mark.parametrize(("text", "id"), [("lost order-3f2a.", "order-3f2a"), ("no seat for 'ann'", "ann")])
def test_an_id_need_not_be_a_number(tmp_path: Path, text: str, id: str) -> None:
    assert told(failed(tmp_path, text, BOOKINGS))[0] == f"What happened to {id}:"


@pytest.mark.parametrize(
    "text", ["assert 7 == 3", "no ticket within 7 s", "7 tickets are lost", "lost: [9]", "lost tickets: 7", ""]
)
def test_a_failure_without_a_known_id_has_no_story(tmp_path: Path, text: str) -> None:
    assert told(failed(tmp_path, text, BOOKINGS)) == []


def test_a_late_request_stands_out_among_many_and_arrives_in_its_turn(tmp_path: Path) -> None:
    reads = [call(number / 20, "web cache", "GET user:u1") for number in range(300)]
    writes = [call(1, "web cache", "SET user:u1 old", arrived_ns=9 * SECOND), call(5, "job cache", "DEL user:u1")]
    title, *lines = told(failed(tmp_path, "u1 is stale", reads + writes))
    assert len(lines) <= STEPS_MAX and "more in the timeline" in title
    assert [line for line in lines if "GET" not in line] == [
        "1.000 s web → cache SET user:u1 old ✗ the request is delayed",
        "5.000 s job → cache DEL user:u1 ⇒ ok",
        "9.000 s web → cache SET user:u1 old ⇒ ok ✗ the request of 1.000 s arrives only now",
    ]


def test_a_long_poll_follows_the_message_that_it_returns(tmp_path: Path) -> None:
    poll = call(1, "job queue", "BLPOP jobs", "order-17", answered_ns=round(1.06 * SECOND))
    assert told(failed(tmp_path, "lost order-17", [poll, call(1.05, "web queue", "RPUSH jobs order-17")]))[1:] == [
        "1.050 s web → queue RPUSH jobs order-17 ⇒ ok",
        "1.060 s job → queue BLPOP jobs ⇒ order-17 (asked at 1.000 s)",
    ]


def test_a_delayed_task_that_another_overtook_is_shown_without_naming_the_id(tmp_path: Path) -> None:
    calls = [
        call(1, "a bank", "GET /rates", arrived_ns=5 * SECOND, answered_ns=5 * SECOND),
        call(3, "b db", "INSERT INTO bills (sum) VALUES (40)", "id=7"),
        call(5.01, "a db", "INSERT INTO bills (sum) VALUES (30)", "id=8"),
    ]
    steps = told(failed(tmp_path, "bill 7 is wrong", calls))[1:]
    assert [step.split()[0] for step in steps] == ["1.000", "3.000", "5.000", "5.010"]


def test_an_id_and_an_error_are_followed_through_a_service(tmp_path: Path) -> None:
    calls = [
        call(1, "user web", "DELETE /trips/7", "500 Error", answered_ns=2 * SECOND),
        call(1.01, "user web", "GET /news"),
        call(1.50, "web db", "DELETE FROM seats WHERE ticket = 7"),
        call(1.51, "web db", "COMMIT"),
        call(1.52, "web bank", "POST /credit", **LOST),
    ]
    steps = told(failed(tmp_path, "trip 7 was not paid back", calls))[1:]
    assert [step.split()[0] for step in steps] == ["1.000", "1.500", "1.510", "1.520"]


def test_an_error_that_lasts_is_a_step_and_a_fault_that_disturbed_no_call_is_only_near(tmp_path: Path) -> None:
    script = Script().fault("kill", 2.5, 3, ["db"]).fault("kill", 2.5, 3, ["mail"]).fault("kill", 15, 16, ["db"])
    folder = RunFolder(tmp_path)
    folder.write_epoch(Epoch(0, 0))
    folder.output.write_text("".join(f"{at_s * SECOND}\tweb\tweb.log\tERROR closed\n" for at_s in range(3, 21)))
    lines = told(failed(tmp_path, "ticket 7", BOOKINGS[:3], script))
    [fault] = [line for line in lines if "kill-" in line]
    assert fault.startswith("At 2.500 s, kill-1: Kill db")
    assert lines[-2:] == ["Near in time, but not known to be connected:", fault]
    assert "3.000 s web logs: ERROR closed ↻ 18 times, until 20.000 s" in lines


def test_a_service_that_answers_with_an_error_shows_its_last_steps_and_its_log(tmp_path: Path) -> None:
    folder = RunFolder(tmp_path)
    folder.write_epoch(Epoch(0, 0))
    folder.output.write_text(f"{3 * SECOND}\tweb\tweb.log\tERROR cannot resolve bank\n")
    calls = [call(1, "user web", "DELETE /trips/7", "500 Error", answered_ns=4 * SECOND), call(2, "web db", "COMMIT")]
    *_, commit, error, _, fault = told(failed(tmp_path, "trip 7", calls, Script().fault("kill", 2.5, 5, ["bank"])))
    assert "COMMIT" in commit and "Kill bank" in fault
    assert error == "3.000 s web logs: ERROR cannot resolve bank"


def test_a_row_of_a_result_is_read_by_the_columns_of_the_first(tmp_path: Path) -> None:
    rows = ["3, 7", "7, 3"]
    calls = [call(at_s, "web db", "SELECT * FROM tickets", f"id=1, seat=2; {row}") for at_s, row in enumerate(rows)]
    assert told(failed(tmp_path, "ticket 7", calls))[1:] == [
        "1.000 s web → db SELECT * FROM tickets ⇒ id=1, seat=2; 7, 3"
    ]


@pytest.mark.parametrize(("second_bill", "is_repeat"), [(31, True), (32, False)])
def test_an_equal_change_is_a_repeat_only_for_the_same_work(tmp_path: Path, second_bill: int, is_repeat: bool) -> None:
    calls = []
    for at_s, bill in ((1, 31), (5, second_bill)):
        calls += [
            call(at_s, "job db", f"UPDATE bills SET paid = true WHERE id = {bill}"),
            call(at_s + 0.01, "job db", "UPDATE guests SET miles = miles + 50 WHERE id = 7"),
        ]
    assert told(failed(tmp_path, "guest 7", calls))[-1].endswith("↻ repeats 1.010 s") == is_repeat


def test_a_race_on_a_slow_network_stands_out_among_harmless_faults(tmp_path: Path) -> None:
    harmless = [call(at_s / 2, "web cache", "GET show:7", **LOST) for at_s in range(10, 30)]
    race = [
        call(1.00, "web db", "SELECT seats FROM shows WHERE id = 7", "9", answered_ns=round(1.08 * SECOND)),
        call(1.05, "job db", "UPDATE shows SET seats = 6 WHERE id = 7"),
        call(1.08, "web db", "UPDATE shows SET seats = 8 WHERE id = 7"),
    ]
    lines = told(failed(tmp_path, "show 7 has too many seats", race + harmless))
    assert lines[4] == "1.080 s web ✗ the change of 1.050 s came between the read of 1.000 s and the change of 1.080 s"
    assert len(lines) <= 6 and "↻" not in "".join(lines)


def test_a_request_that_other_ids_got_is_missed_unless_the_recording_has_gaps(tmp_path: Path) -> None:
    calls = [call(id, "web db", f"DELETE FROM tickets WHERE id = {id}") for id in (5, 6, 7)]
    calls += [call(id + 0.1, "web bank", f"POST /credit?ticket={id}") for id in (5, 6)]
    assert "never sent" not in told(failed(tmp_path, "ticket 6", calls))[-1]
    run = failed(tmp_path, "ticket 7", calls)
    assert told(run)[-1].endswith("never sent for ticket 7, unlike for ticket 5: web → bank POST /credit?ticket=5")
    exchanges.write(RunFolder(tmp_path), calls, ["9 messages exceed the limit."])
    assert "never sent" not in told(run)[-1]


@pytest.mark.parametrize("id", ["5MKZQNGI", "LLQMDOUM"])
@pytest.mark.parametrize("field", ["(Idempotency-Key: {})", '{{"request_id": "{}"}}'])
def test_a_repeat_shows_what_differs_and_other_ids_are_left_out(tmp_path: Path, id: str, field: str) -> None:
    calls = [
        call(0.98, "job bank", f"POST /charges/OTHER123 {field.format('a0')}"),
        call(1.00, "job bank", f"POST /charges/{id} {field.format('a1')}", **LOST),
        call(3.98, "job bank", f"POST /charges/OTHER456 {field.format('a3')}"),
        call(4.00, "job bank", f"POST /charges/{id} {field.format('a2')}"),
    ]
    script = Script().fault("kill", 1.01, 2, ["job"]).fault("kill", 3, 3.5, ["job"])
    run = failed(tmp_path, f"books_test.go:32: order {id} was charged 2 times", calls, script)
    _, first, fault, second = told(run)
    assert "a1" in first and "kill-1" in fault
    assert "↻ repeats 1.000 s, with" in second and second.endswith(" a2 instead of a1")
    assert conclusion(run).endswith("a2 instead of a1, after kill-1 had disturbed the first attempt.")


def test_every_change_is_shown_although_there_are_more_than_fit_a_screen(tmp_path: Path) -> None:
    changes = [call(at_s, "web db", f"UPDATE orders SET step = {at_s} WHERE id = a3f2") for at_s in range(1, 19)]
    run = failed(tmp_path, "a3f2 is wrong", changes)
    assert len(told(run)[1:]) == len(changes) > STEPS_MAX
    assert conclusion(run).startswith("The cause is unknown")


def test_a_failed_command_without_a_subject_says_that_its_cause_is_unknown(tmp_path: Path) -> None:
    run = failed(tmp_path, "could not buy anything", [], Script().fault("kill", 20.2, 20.5, ["web"]))
    assert conclusion(run).startswith("The cause is unknown")
    title, fault = told(run)
    assert title.startswith("Near in time") and "kill-1" in fault


def test_only_a_run_with_faults_suggests_testing_which_of_them_are_needed(tmp_path: Path) -> None:
    calls = [call(1, "web db", "UPDATE orders SET step = 1 WHERE id = a3f2")]
    assert conclusion(failed(tmp_path, "a3f2 is wrong", calls)) == "The cause is unknown."
    with_fault = Script().fault("kill", 10, 11, ["job"])
    assert "`splitbrain explain`" in conclusion(failed(tmp_path, "a3f2 is wrong", calls, with_fault))


def test_a_test_without_an_id_has_the_story_of_the_request_that_it_intercepted(tmp_path: Path) -> None:
    hit = {"request": "POST charges HTTP", "caller": "shop", "callee": "bank", "behaviour": "lose-reply"}
    fault = {"fault": "sweep-1", "draw": {"in_test": True}, "resolved": hit, "nodes": {"bank": histories.applied()}}
    script = histories.Script().nemesis(1.1, "start-sweep", fault, done=1.1)
    error = {"status": 1, "text": "'2' !== '1'"}
    history = script.op(0, "tests", Type.FAIL, f="command", error=error, took=3).history()
    calls = [
        call(1, "shop bank", "POST /charges", "200 OK 1", **LOST),
        call(2, "shop bank", "POST /charges", "200 OK 2"),
    ]
    exchanges.write(RunFolder(tmp_path), calls, [])
    story = Stories(RunFolder(tmp_path), history).of(ExitCodes().check(history, budget=Budget()).anomalies[0])
    assert story.subject == "the requests of the test"
    assert [(step.trouble[:7], step.repeat) for step in story.steps] == [("sweep-1", ""), ("", "repeats 1.000 s")]


def test_an_older_run_has_a_story_too(tmp_path: Path) -> None:
    stored = Entry(SECOND, "exchange", "web", "", "Q·DELETE order-17·S", "db")
    assert told(failed(tmp_path, "lost order-17", [stored]))[1] == "1.000 s web → db DELETE order-17"


def test_the_report_opens_with_the_story_and_counts_requests(tmp_path: Path) -> None:
    run = failed(tmp_path, "ticket 7", [*BOOKINGS, call(8, "<b> db", "ticket=7 <img src=x> \x1b[2J")])
    html = report(run)
    banner = parse(html).one("section", id="verdict")
    assert len(banner.all("tr")) == len(told(run))
    assert "<img src=x>" in banner.text and not banner.all("img")
    assert "\x1b" not in html + "".join(told(run))
    assert "200 95.0 % served" in banner.text and "latency" not in banner.text
    assert "The operations to scale" not in html


@pytest.mark.browser
def test_the_story_is_on_the_first_screen_and_accessible(tmp_path: Path) -> None:
    markup = call(8, "<b> db", "ticket=7 <img src=x onerror=document.title=1>")
    page = tmp_path / "report.html"
    page.write_text(report(failed(tmp_path, "ticket 7", [*BOOKINGS, markup])), encoding="utf-8")
    with Chromium() as browser:
        for width, dark in ((1280, False), (360, True)):
            browser.open(page, width=width, height=800, dark=dark)
            assert browser.evaluate("document.querySelector('.story').getBoundingClientRect().bottom") <= 800
            assert browser.evaluate("document.documentElement.scrollWidth") <= width
            assert markup.text in browser.evaluate("document.querySelector('.story').innerText")
            assert judge(browser) == []
        assert browser.messages == []


@pytest.mark.parametrize(("first", "reply"), [({}, "200 OK"), (LOST, "409 Conflict")])
def test_a_new_or_a_refused_request_is_not_blamed_as_a_repeat(
    tmp_path: Path, first: dict[str, Any], reply: str
) -> None:
    calls = [
        call(1, "web bank", "POST /deposits/a3f2 (Idempotency-Key: k1)", "200 OK", **first),
        call(4, "web bank", "POST /deposits/a3f2 (Idempotency-Key: k2)", reply),
    ]
    assert conclusion(failed(tmp_path, "a3f2 has no owner", calls)).startswith("The cause is unknown")
