"""The sentences about lost data and long waits, from hand-built evidence."""

import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import Epoch, RunFolder
from splitbrain.harness.explaining.diagnosis import Diagnosis
from splitbrain.harness.explaining.story import Stories
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from tests.support.histories import Script, applied, ns

LOG = {"file": "log", "lost_bytes": 607, "size_before": 1923}


def about_the_clients(history: History) -> Anomaly:
    return Anomaly("some", "", tuple(op.index for op in history if (op.process or 0) >= 0))


def stale_read(script: Script) -> History:
    return script.op(1, f="write", value=1).op(9).phase("end", 20).history()


@pytest.mark.parametrize(
    ("measured", "expected"),
    [
        (
            {"files": [LOG | {"dropped_bytes": 607, "ever_synced": False}]},
            "the file `log` on n1 lost the last 607 of its 1,923 bytes; it was never synced",
        ),
        (
            {"files": [LOG | {"dropped_bytes": 500, "zeroed_bytes": 100, "ever_synced": True}]},
            "the file `log` on n1 lost 607 of its 1,923 bytes (500 cut off, 100 now zeros, 7 back to older content); "
            "this change had not been synced",
        ),
        (
            {"files": [{"file": "db", "undone": ["rename"], "old_name": "db.new", "ever_synced": False}]}
            | {"reverted": ["rename db.new to db"]},
            "the file `db` on n1 got its old name `db.new` back; it was never synced",
        ),
        ({"files": [{"file": "wal", "undone": ["creation"], "directory": True}]}, "the directory `wal` on n1 vanished"),
        (
            {"files": [LOG | {"file": "1.incr.aof", "zeroed_bytes": 607}]},
            "the file `1.incr.aof` on n1 lost 607 of its 1,923 bytes (607 now zeros); Redis refuses an append-only "
            "file that ends in zeros, unless `aof-load-corrupt-tail-max-size` is set",
        ),
        # The evidence of earlier releases.
        (
            {"files": [LOG | {"synced_size": 0}]},
            "the file `log` on n1 lost 607 of its 1,923 bytes; it had no synced data",
        ),
        ({"files": [LOG | {"synced_size": 1316}]}, "the file `log` on n1 lost 607 of its 1,923 bytes"),
        ({"reverted": ["create log"]}, "the unsynced change `create log` on n1 was undone"),
        ({"unsynced_writes": 5, "lost_writes": 3}, "n1 lost 3 unsynced writes"),
        # A real file system.
        ({"files_cut_short": ["log"], "files_lost": []}, "the file `log` on n1 lost its end"),
    ],
)
def test_a_loss_is_described_as_far_as_its_evidence_goes(measured: dict[str, Any], expected: str) -> None:
    history = stale_read(Script().fault("power-1", 2, 3, {"n1": applied(**measured)}))
    diagnosis = Diagnosis(None, history)
    assert [entry.text for entry in diagnosis.entries()] == [expected]


@pytest.mark.parametrize(
    "files", [[LOG | {"lost_bytes": 0}], 7, [None, {"lost_bytes": 1}], [LOG | {"lost_bytes": "x"}]]
)
def test_harmless_or_foreign_evidence_gives_no_sentence(files: Any) -> None:
    history = stale_read(Script().fault("power-1", 2, 3, {"n1": applied(files=files)}))
    assert list(Diagnosis(None, history).entries()) == []


def test_without_disk_calls_a_loss_is_a_step_but_not_said_to_have_taken_the_value() -> None:
    script = Script()
    for number, at_s in enumerate((0.5, 2, 4, 6, 12), 1):
        script.fault(f"power-{number}", at_s, at_s + 0.2, {"n1": applied(files=[LOG])})
    history = stale_read(script)
    story = Stories(None, history).of(about_the_clients(history))
    losses = {step.sentence for step in story.steps if step.sentence.startswith("`log` on n1 lost")}
    assert losses == {"`log` on n1 lost 607 of its 1,923 bytes."} and "power-5" not in [
        step.fault for step in story.steps
    ]


def wait(since_s: float, until_s: float, peer_state: str = "silent", **fields: Any) -> dict[str, Any]:
    usual = {"node": "web", "pid": 7, "command": "/usr/bin/python3 web.py", "peer": "db", "port": 5432}
    usual |= {"is_caller": True, "awaited": "reply", "limit": "none", "timeout_ns": None, "keepalive_s": None}
    times = {"since_ns": ns(since_s), "until_ns": ns(until_s), "peer_states": [[ns(since_s + 1), peer_state]]}
    return usual | times | fields


def with_waits(path: Path, history: History, *waits: dict[str, Any], omitted: int = 0) -> Diagnosis:
    run = RunFolder(path)
    run.write_epoch(Epoch(0, 0))
    run.simulation.write_text(json.dumps({"waits": {"found": waits, "omitted": omitted}}))
    return Diagnosis(run, history)


TIMEOUT = Script().op(8, type=Type.INFO, took=2).phase("end", 20).history()


def test_a_hang_names_the_waits_at_its_time_with_the_dead_connection_first(tmp_path: Path) -> None:
    diagnosis = with_waits(
        tmp_path,
        TIMEOUT,
        wait(1, 3, node="over"),
        wait(11, 20, node="later"),
        wait(2, 12, "paused", node="proxy", limit="timeout", timeout_ns=ns(30)),
        wait(5, 20, "gone", keepalive_s=7200),
        wait(6, 20, "gone", keepalive_s=7200),
    )
    assert diagnosis.of_violation(about_the_clients(TIMEOUT), 3) == [
        "On web, `python3 web.py` (pid 7) waited for a reply from db:5432 from 5.000 s until the end of the run, "
        "without a timeout; db no longer had the connection, and TCP keepalive begins after 7200s. "
        "It had 1 more such wait.",
        "On proxy, `python3 web.py` (pid 7) waited for a reply from db:5432 from 2.000 s until about 12.0 s, "
        "with a timeout of 30s; db was paused.",
    ]


def test_the_other_end_is_described_as_it_was_at_the_violation(tmp_path: Path) -> None:
    changing = wait(5, 20, peer_states=[[ns(6), "unreachable"], [ns(15), "gone"]])
    [sentence] = with_waits(tmp_path, TIMEOUT, changing).of_violation(about_the_clients(TIMEOUT), 3)
    assert sentence.endswith("; packets did not get through.")


def test_the_absence_of_waits_is_stated_only_if_all_were_recorded(tmp_path: Path) -> None:
    anomaly = about_the_clients(TIMEOUT)
    assert with_waits(tmp_path, TIMEOUT).of_violation(anomaly, 3)[0].startswith("No program had waited")
    assert with_waits(tmp_path, TIMEOUT, omitted=1).of_violation(anomaly, 3) == []
    assert with_waits(tmp_path, TIMEOUT, {"node": "damaged"}).of_violation(anomaly, 3) == []
    assert Diagnosis(None, TIMEOUT).of_violation(anomaly, 3) == []


@pytest.mark.parametrize("type", ["crash", "failed-restart"])
def test_a_node_that_went_down_is_not_explained_by_the_waits_of_others(tmp_path: Path, type: str) -> None:
    diagnosis = with_waits(tmp_path, TIMEOUT, wait(5, 20, node="peer"), wait(5, 20))
    anomaly = Anomaly(type, "web exited", about_the_clients(TIMEOUT).ops, None, {"node": "web"})
    [sentence] = diagnosis.of_violation(anomaly, 3)
    assert sentence.startswith("On web,")


def test_a_wrong_answer_names_only_waits_on_dead_connections(tmp_path: Path) -> None:
    history = stale_read(Script())
    diagnosis = with_waits(tmp_path, history, wait(2, 20), wait(3, 20, "gone", node="replica"))
    assert [sentence[:10] for sentence in diagnosis.of_violation(about_the_clients(history), 3)] == ["On replica"]


def test_a_failed_check_names_neither_long_polls_nor_idle_servers(tmp_path: Path) -> None:
    history = Script().op(8, type=Type.FAIL, f="command", took=2).phase("end", 20).history()
    limit: dict[str, Any] = {"limit": "timeout", "timeout_ns": ns(3)}
    polls = [wait(at_s, at_s + 1.5, node="poller", **limit) for at_s in (5, 7, 9)]
    retries = [wait(at_s, at_s + 2.95, **limit) for at_s in (2, 5, 8)]
    server = wait(1, 20, "gone", node="db", awaited="data", is_caller=False, limit="loop")
    [sentence] = with_waits(tmp_path, history, *polls, *retries, server).of_violation(about_the_clients(history), 3)
    assert sentence.startswith("On web")


def test_an_undecided_run_names_the_waits_of_a_command_that_was_given_up(tmp_path: Path) -> None:
    history = Script().op(0, type=Type.INFO, f="command", took=10).phase("end", 20).history()
    diagnosis = with_waits(tmp_path, history, wait(1, 3, node="over"), wait(4, 9.95, node="tests"))
    assert [sentence[:8] for sentence in diagnosis.of_undecided_run(3)] == ["On tests"]
