"""The evidence that a pass needs, beyond the counts of coverage."""

from random import Random
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.history.operation import Type
from splitbrain.harness.verdicts import judge, rule
from splitbrain.harness.verdicts.rule import LEADER, UNKNOWN, Planned
from tests.support.histories import FAIL, INFO, OK, Script, applied, indeterminate

TIMEOUT = {"type": "timeout"}

APPLICATION = Planned([["web1", "web2"], ["db"]])


def why_not(script: Script, *families: str, planned: Planned = APPLICATION) -> str:
    """Returns why a claim whose checker found nothing does not pass, or an empty string."""
    tested = judge.run_evidence(script.history(), families, planned)
    verdict, why = rule.decide(Verdict.PASS, "", tested, needs_service=True)
    assert verdict is Verdict.PASS or why
    return "" if verdict is Verdict.PASS else why


def mark(script: Script, at: float, f: str, value: Any) -> Script:
    return script.nemesis(at, f, value, done=at, worker=9)


def fault(script: Script, id: str, at: float, resolved: dict[str, Any], evidence: Any = None, **more: Any) -> Script:
    family, begun = id.rpartition("-")[0], {"fault": id, "draw": {}, **more}
    told = begun | {"resolved": resolved, "nodes": {"web1": evidence or applied()}}
    script.nemesis(at, f"start-{family}", begun, done=at + 0.1, result=told)
    return script.nemesis(at + 1, f"stop-{family}", {"fault": id}, done=at + 1.1)


def command(script: Script, at: float, name: str, error: Any = None) -> Script:
    return script.op(at, "tests", INFO if error else OK, f="command", key=name, error=error, took=1)


@pytest.mark.parametrize("family", ["pause", "packet", "limits"])
def test_an_application_may_stall_with_its_only_database(family: str) -> None:
    def stalled(node: str) -> Script:
        return Script().op(1, "web1").op(1, "web2").fault(f"{family}-1", 2, 4, [node]).op(3, "web1", INFO)

    assert why_not(stalled("db").op(5, "web1"), family) == ""
    assert "client operations succeeded during the" in why_not(stalled("db"), family)
    assert "client operations succeeded during the" in why_not(stalled("web2").op(5, "web1"), family)


def two_kills() -> Script:
    script = Script().fault("kill-1", 1, 2, ["db"]).fault("kill-2", 5, 6, ["db"]).phase("final", 10)
    return script.op(3).op(3, f="write", value=1)


def test_a_system_that_dies_in_its_second_fault_does_not_pass() -> None:
    script = two_kills().op(11, type=FAIL, error="refused")
    assert "no read succeeded after kill-2; the most common error (once) is refused" in why_not(script, "kill")
    assert judge.run_evidence(script.history(), ["kill"], APPLICATION).to_json()["outage"]


def test_errors_of_an_earlier_fault_do_not_explain_an_outage() -> None:
    script = two_kills().op(1.2, type=FAIL, error="refused").op(1.4, type=FAIL, error="refused")
    script.op(11, type=FAIL, error="no space")
    assert "after kill-2; the most common error (once) is no space" in why_not(script, "kill")


@pytest.mark.parametrize("is_served", [True, False])
def test_a_probe_shows_whether_writes_work_again(is_served: bool) -> None:
    script = two_kills().op(7, type=FAIL, f="write", value=2).op(11)
    mark(script, 12, "probe", {"f": "write", "at_ns": 12 * 10**9, "served": is_served})
    assert (why_not(script, "kill") == "") is is_served


def test_a_probe_does_not_replace_the_final_reads() -> None:
    script = mark(two_kills().op(11, type=FAIL), 12, "probe", {"f": "read", "at_ns": 12 * 10**9, "served": True})
    assert "no read succeeded after kill-2" in why_not(script, "kill")


def test_a_system_may_stop_after_its_files_were_damaged() -> None:
    script = two_kills().fault("corruption-1", 7, 8, ["db"]).op(11, type=FAIL)
    assert why_not(script, "kill") == ""


@pytest.mark.parametrize("seed", range(20))
def test_a_harmless_fault_never_hides_an_outage(seed: int) -> None:
    script, at = two_kills().op(11, type=FAIL), Random(seed).uniform(0, 9)
    assert why_not(script.fault("clock-1", at, at + 0.5, ["web1"], worker=1), "kill")


def test_every_command_must_succeed_once() -> None:
    script = command(command(Script(), 0, "ping"), 0, "counts", {"type": "killed", "text": "its time was up"})
    assert "the test command counts never exited with 0 (it was killed: its time was up)" in why_not(script)
    assert why_not(command(script, 2, "counts")) == ""


@pytest.mark.parametrize(("failed_at_ms", "passes"), [(6500, True), (10_500, False)])
def test_a_final_command_does_not_hide_requests_that_still_fail(failed_at_ms: int, passes: bool) -> None:
    script = Script().fault("kill-1", 1, 2, ["db"]).fault("kill-2", 5, 6, ["db"]).phase("final", 10)
    for at, name in ((3, "get"), (failed_at_ms / 1000, "get"), (13, "check")):
        command(script, at, name)
    mark(script, 0, "commands", {"final": ["check"]})
    mark(script, 12, "requests", {"at_ms": [3000, failed_at_ms], "sent": [1, 1], "served": [1, 0]})
    assert (why_not(script, "kill") == "") is passes


def test_the_commands_of_a_template_stand_for_each_other() -> None:
    script = command(command(Script(), 0, "main/a"), 0, "main/b", {"type": "killed"})
    assert why_not(mark(script, 0, "commands", {"interchangeable": ["main/a", "main/b"]})) == ""


@pytest.mark.parametrize(
    ("counts", "told"),
    [
        ((2, 1, 1), ""),
        ((2, 0, 2), "none of the 2 requests of test commands (the connection was refused or timed out for 2)"),
        ((0, 0, 0), "sent no request to the system. To change that, check that the tests are not skipped"),
    ],
)
def test_commands_must_be_served(counts: tuple[int, int, int], told: str) -> None:
    value = {name: [count] for name, count in zip(("sent", "served", "unconnected"), counts, strict=True)}
    why = why_not(mark(command(Script(), 0, "tests"), 2, "requests", {"at_ms": [500], **value}))
    assert told in why and bool(why) == bool(told)


@pytest.mark.parametrize("is_served", [True, False])
def test_a_command_that_gives_up_during_a_fault_shows_no_recovery(is_served: bool) -> None:
    script = Script().fault("kill-1", 1, 2, ["db"]).fault("kill-2", 5, 6, ["db"])
    script.op(0, "tests", OK, f="command", key="suite", took=7)
    mark(script, 9, "requests", {"at_ms": [3000, 5500], "sent": [1, 1], "served": [1, int(is_served)]})
    assert ("no request of a test command succeeded after kill-2" in why_not(script, "kill")) is not is_served


def test_an_operator_command_that_never_works_is_named_with_its_error() -> None:
    described = {"description": {"effects": ["operates"]}}
    script = fault(Script().steady(0, 9, ["web1"]), "operator-1", 1, {"command": "status"}, **described)
    fault(script, "operator-2", 3, {"command": "backup"}, indeterminate("backup failed: not found"), **described)
    assert "command backup never succeeded (web1: backup failed: not found)" in why_not(script, "operator")
    assert why_not(fault(script, "operator-3", 5, {"command": "backup"}, **described), "operator") == ""


def test_an_upgrade_must_reach_every_node_unless_the_plan_lists_its_steps() -> None:
    script = fault(Script().steady(0, 9, ["web1"]), "upgrade-1", 1, {"remaining": ["web2", "db"]})
    assert "the upgrade did not reach web2, db. To change that, raise `time`" in why_not(script, "upgrade")
    assert why_not(script, "upgrade", planned=Planned(listed=["upgrade"])) == ""
    assert "did not reach" in why_not(script, "upgrade", planned=Planned(listed=["kill"]))
    assert why_not(fault(script, "upgrade-2", 3, {"remaining": []}), "upgrade") == ""


def test_a_run_that_was_cut_short_does_not_pass() -> None:
    script, whole_run = Script().phase("load", 0).op(1), Planned(marks_end=True)
    assert "the run ended before its final checks" in why_not(script, planned=whole_run)
    assert why_not(script.phase("end", 2), planned=whole_run) == ""


def test_every_entry_of_a_script_must_begin() -> None:
    script = Script().fault("kill-1", 1, 2, ["db"]).op(3)
    assert why_not(script, "kill", planned=Planned(scripted=["kill-1"])) == ""
    why = why_not(script, "kill", planned=Planned(scripted=["kill-1", "kill-2"]))
    assert "ended before kill-2 of the script" in why


def stopping(f: str, since: float, node: str, type: Type, error: Any) -> Script:
    """Returns a load of 10 s in which an operation succeeds once, and then fails 30 times."""
    script = Script().phase("load", 0).phase("heal", 10).op(1, "web1", f=f)
    for number in range(30):
        script.op(
            since + number * (10 - since) / 30, node, type, f=f, error=error, took=2 if error == TIMEOUT else 0.01
        )
    return script


@pytest.mark.parametrize(
    ("f", "since", "node", "error", "is_outage"),
    [
        ("write", 2, "web1", "the queue is full", True),
        ("write", 9, "web1", "no leader", False),
        ("write", 2, "web2", "read-only replica", False),
        ("write", 2, "web1", {"type": "refused", "status": 409}, True),
        ("order", 2, "web1", {"type": "refused", "status": 409}, False),
    ],
)
def test_a_service_must_not_stop_for_good(f: str, since: int, node: str, error: Any, is_outage: bool) -> None:
    script = stopping(f, since, node, FAIL, error)
    assert judge.run_evidence(script.history(), (), APPLICATION).is_outage is is_outage
    assert (f"no {f} succeeded from 2.0 s, before any fault" in why_not(script)) is is_outage


@pytest.mark.parametrize(
    ("type", "error", "words"),
    [
        (FAIL, "read-only for maintenance", "read-only for maintenance"),
        (FAIL, {"type": "refused", "status": 409}, "30 like refused, status 409"),
        (INFO, {"type": "http", "status": 429, "text": "slow down"}, "http, status 429: slow down"),
    ],
)
def test_refusals_that_end_are_named_and_are_no_outage(type: Type, error: Any, words: str) -> None:
    tested = judge.run_evidence(
        stopping("write", 2, "web1", type, error).op(40, "web1", f="write").history(), (), APPLICATION
    )
    verdict, _ = rule.decide(Verdict.PASS, "nothing was found", tested, needs_service=True)
    assert (verdict, tested.is_outage) == (Verdict.PASS, False)
    assert "30 of 32 requests" in tested.refusals and words in tested.refusals


@pytest.mark.parametrize(
    ("type", "error"),
    [(INFO, TIMEOUT), (INFO, {"type": "http", "status": 504}), (FAIL, {"type": "no-client"})],
)
def test_a_success_without_load_does_not_make_up_for_silence(type: Type, error: Any) -> None:
    script = stopping("write", 2, "web1", type, error).op(40, "web1", f="write")
    assert judge.run_evidence(script.history(), (), APPLICATION).is_outage


def test_refusals_are_the_first_reason_why_too_little_was_tested() -> None:
    script = stopping("write", 2, "web1", FAIL, "too many requests").fault("kill-1", 9, 9.9, ["web2"])
    assert why_not(script, "kill").startswith("too little was tested for a pass: no write succeeded from 2.0 s")
    why = why_not(script.op(40, "web1", f="write"), "kill", planned=Planned(scripted=["kill-1", "kill-2"]))
    assert why.startswith("too little was tested for a pass: outside the faults, the servers answered")
    assert "lower the workload's `rate`" in why


def test_only_the_errors_of_running_servers_outside_the_faults_are_quoted() -> None:
    script = Script().phase("heal", 10).steady(0, 10, ["web1"]).fault("kill-1", 2, 3, ["web1"])
    script.op(2.5, "web1", FAIL, error="during the fault").op(4, "web1", INFO, error=TIMEOUT)
    script.op(5, "web1", FAIL, error={"type": "not-sent"})
    script.op(5.5, "web1", FAIL, error={"type": "broken", "text": "a connection from before the kill was reset"})
    assert not judge.run_evidence(script.history(), (), APPLICATION).refusals
    for number in range(5):
        script.op(6 + number / 10, "web1", FAIL, error={"status": 500, "text": f"segment {number} not found"})
    quoted = judge.run_evidence(script.history(), (), APPLICATION).refusals
    assert quoted.endswith("(5 like status 500: segment 0 not found)")


def test_final_reads_do_not_replace_reads_under_load() -> None:
    script = Script().phase("settle", 30).op(0, f="write").op(31)
    for at in range(25):
        script.op(at, type=FAIL)
    assert "none of 25 reads during the load" in why_not(script)
    assert why_not(script.op(26)) == ""


def test_isolation_needs_a_committed_write() -> None:
    script = Script().op(1, f="txn", value=[["r", 1, None]]).op(2, type=FAIL, f="txn", value=[["w", 1, 1]])
    assert "none of 1 updates is known to have taken effect" in why_not(script)
    assert why_not(script.op(3, f="txn", value=[["w", 1, 2]])) == ""


def test_faults_at_the_leader_need_a_known_leader_only_once() -> None:
    script = fault(Script().steady(0, 9, ["web1"]), "pause-1", 1, {LEADER: UNKNOWN})
    assert "no leader was known, so the pause faults hit random nodes" in why_not(script, "pause")
    assert why_not(fault(script, "pause-2", 3, {}), "pause") == ""
