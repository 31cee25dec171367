"""The likely cause of a failed test is one that its ID leads to."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness._explaining.finding_text import abridged
from splitbrain.harness._explaining.story.steps import Story
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.running._timeline.entries import Entry
from tests.harness.explaining.logged_disks import Disk, told
from tests.histories import Script, ns
from tests.reports.test_story import LOST, call


def story(path: Path, error: str, calls: list[Entry], script: Script | None = None, disk: Disk | None = None) -> Story:
    """Returns the story of a command that runs on the node `tests`, and fails at 20 s."""
    script = (script or Script()).op(0, "tests", Type.FAIL, f="command", took=20)
    row = next(op.index for op in script.history() if op.f == "command")
    details = {"command": "x", "node": "tests", "time_s": 20}
    return told(
        path, script, disk, calls, Anomaly("command-failed", f"x failed at 20 s: {error}", (row,), None, details)
    )


def late(at_s: float, route: str, text: str, arrived_s: float, **fields: Any) -> Entry:
    return call(at_s, route, text, arrived_ns=ns(arrived_s), answered_ns=ns(arrived_s + 0.3), **fields)


@pytest.mark.parametrize(("arrived_s", "is_blamed"), [(3, True), (1.5, False)])
def test_a_delayed_change_is_blamed_only_if_another_overtook_it(
    tmp_path: Path, arrived_s: float, is_blamed: bool
) -> None:
    calls = [late(1, "web cache", "PUT /price/a17 5", arrived_s), call(2, "web cache", "DELETE /price/a17")]
    assert ("after the later `DELETE /price/a17`" in story(tmp_path, "a17 is stale", calls).conclusion) == is_blamed


def test_a_read_that_overtook_a_change_is_blamed(tmp_path: Path) -> None:
    calls = [late(1, "db copy", "PUT /price/a17 5", 3), call(2, "web copy", "GET /price/a17")]
    assert "copy answered the read of 2.000 s before the change" in story(tmp_path, "a17 is stale", calls).conclusion


@pytest.mark.parametrize(("connection", "is_blamed"), [("#1", True), ("#2", False)])
def test_replies_are_crossed_only_on_one_connection(tmp_path: Path, connection: str, is_blamed: bool) -> None:
    calls = [late(1, "web db", "GET u17", 1.3, source="#1"), call(1.4, "web db", "GET u18", source=connection)]
    assert ("reused its connection" in story(tmp_path, "got u17, want u18", calls).conclusion) == is_blamed


@pytest.mark.parametrize(("reply", "is_blamed"), [("404 Not Found", True), ("200 OK order-17", False)])
def test_a_restart_is_blamed_only_if_the_node_no_longer_knows_the_id(
    tmp_path: Path, reply: str, is_blamed: bool
) -> None:
    calls = [call(1, "tests n1", "POST /orders/order-17"), call(9, "tests n1", "GET /orders/order-17", reply)]
    script, disk = Script().fault("power-1", 3, 4, ["n1"]), Disk().at(1.0000005).write(b"order-17\n").at(3).lose(0)
    conclusion = story(tmp_path, "order-17 is unpaid", calls, script, disk).conclusion
    assert ("n1 had not synced `log` since it wrote order-17 there" in conclusion) == is_blamed


def test_a_stop_between_two_steps_of_a_task_is_blamed(tmp_path: Path) -> None:
    calls = [call(at_s, "web db", f"INSERT order-{at_s}") for at_s in (1, 5, 9)]
    calls += [call(at_s + 0.01, "web queue", f"RPUSH jobs order-{at_s}") for at_s in (1, 5)]
    cause = story(tmp_path, "order-9 was not sent", calls, Script().fault("kill-1", 9.001, 10, ["web"])).cause
    assert cause.faults == ("kill-1",) and "had not yet sent the request to queue" in cause.text


@pytest.mark.parametrize("is_repeated", [False, True])
def test_a_lost_reply_is_blamed_only_if_the_request_was_given_up(tmp_path: Path, is_repeated: bool) -> None:
    calls = [call(1, "tests web", "POST /buy/a17", "502 Failed", answered_ns=ns(3))]
    calls += [call(1.1, "web bank", "POST /pay/a17", **LOST), *[call(2, "web bank", "POST /pay/a17")] * is_repeated]
    script = Script().cut("partition-1", 1.05, 1.5, [["web"], ["bank"]])
    conclusion = story(tmp_path, "a17 is wrong", calls, script).conclusion
    assert ("web did not send it again, and answered `502 Failed`" in conclusion) != is_repeated


def test_a_failure_without_an_id_has_the_last_request_if_that_went_wrong(tmp_path: Path) -> None:
    calls = [call(1, "tests web", "GET /", "500 Error", answered_ns=ns(2)), call(1.1, "web db", "SELECT 1", **LOST)]
    assert [step.text for step in story(tmp_path, "status 500", calls).steps] == ["GET /", "SELECT 1"]
    assert story(tmp_path, "the sum is wrong", [call(1, "tests web", "GET /")]) is None


def test_a_long_quotation_leaves_room_for_the_story() -> None:
    frames = [line for number in range(9) for line in (f'  File "a.py", line {number}, in load', "    load()")]
    lines = abridged(["ERROR cannot read", "Traceback (most recent call last):", *frames, "KeyError: 7"])
    assert (len(lines), lines[0], lines[-2:]) == (
        6,
        "ERROR cannot read",
        ["KeyError: 7", "(16 more lines in the report)"],
    )


@pytest.mark.parametrize(
    ("text", "restarted", "is_blamed"),
    [
        ("POST /pay/a17", "other", True),
        ("PUT /pay/a17", "other", False),
        ("POST /pay/a17 (Idempotency-Key: k)", "other", False),
        ("POST /pay/a17 (Idempotency-Key: k)", "bank", True),
    ],
)
def test_an_identical_retry_is_blamed_only_if_the_callee_cannot_recognize_it(
    tmp_path: Path, text: str, restarted: str, is_blamed: bool
) -> None:
    calls = [call(1, "web bank", text, **LOST), call(4, "web bank", text)]
    conclusion = story(tmp_path, "a17 is wrong", calls, Script().fault("kill-1", 2, 3, [restarted])).conclusion
    assert ("bank handled the request of 1.000 s again" in conclusion) == is_blamed


def test_a_second_charge_is_blamed_even_if_the_disturbed_step_lacks_the_id(tmp_path: Path) -> None:
    calls = []
    for attempt, at_s in ((1, 1), (2, 5)):
        calls.append(call(at_s, "job db", "update outbox set due = now() order by due returning key", "key=a17"))
        calls.append(call(at_s + 0.01, "job bank", f"POST /charges/a17 (Idempotency-Key: k{attempt})"))
    calls.insert(2, late(1.03, "job db", "PREPARE delete from outbox where key = $1", 4))
    script = Script().cut("partition-1", 1.02, 3, [["job"], ["db"]])
    cause = story(tmp_path, "order a17 was charged 2 times", calls, script).cause
    assert "after partition-1 had disturbed the first attempt" in cause.text
    assert cause.text.startswith("bank handled the request of 1.010 s again at 5.010 s, with Idempotency-Key k2")
