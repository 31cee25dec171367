"""A small run is told whole, and a long one by its subject. Only a confirmed fault is marked."""

import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.documents.run_directory import Epoch, RunFolder
from splitbrain.harness.explaining.story import STEPS_MAX, Story
from splitbrain.harness.history.faults import Effect, FaultDescription
from splitbrain.harness.history.operation import Type
from splitbrain.harness.timeline.entries import Entry
from tests.harness.explaining.logged_disks import Disk, long_load, message, text, told
from tests.support.histories import Script, applied, ns

LOSS = applied(files=[{"file": "log", "lost_bytes": 9, "size_before": 18}])
ERROR = "ERROR cannot apply the entry: " + "because of a very long chain of causes, " * 20 + "the last of which matters"


def lost_write() -> Script:
    return Script().op(5, f="write", key="4", value=57).op(20, key="4").fault("power-1", 9, 9.1, {"n1": LOSS})


def log(path: Path, *lines: tuple[float, str, str]) -> None:
    folder = RunFolder(path)
    folder.write_epoch(Epoch(0, 0))
    folder.output.write_text("".join(f"{ns(at_s)}\t{node}\tlog\t{words}\n" for at_s, node, words in lines))


def heartbeats(count: int) -> list[Entry]:
    beats = [(0.05 + number * 19 / count, f'{{"beat":{number + 1000}}}') for number in range(count)]
    return [message(at_s, f"n1 {peer}", words) for at_s, words in beats for peer in ("n2", "n3")]


def marked(story: Story) -> list[str]:
    return [step.sentence.split()[0] for step in story.steps if step.is_trouble]


@pytest.mark.parametrize("stamp", ["2026-01-01 00:00:09 ", "[01/Jan/2026:00:00:09.2 +0000] - INFO - "])
def test_a_small_run_is_told_whole(tmp_path: Path, stamp: str) -> None:
    log(tmp_path, (9.2, "n1", stamp + "loaded 1 key"))
    disk = Disk().at(-0.5).sync("/").at(1.001).write(b"put 7 44\n").sync().at(5.001).write(b"put 4 57\n").at(9).lose(9)
    script = lost_write().op(1, f="write", key="7", value=44)
    story = told(tmp_path, script, disk.at(9.15).call("open"), heartbeats(100))
    assert text(story).splitlines() == [
        "n1 sends n2 and n3 `{beat: 1000}` (and 47 more like it, until 8.980 s).",
        "n1 writes 9 bytes to `log` and syncs it.",
        "n1 acknowledges the write of 44 to key 7.",
        "n1 writes 57 to `log`, without a sync.",
        "n1 acknowledges the write of 57 to key 4.",
        "splitbrain cuts the power of n1, and restarts it at 9.100 s.",
        "`log` on n1 lost 9 of its 18 bytes, including 57.",
        "n1 opens `log`.",
        "n1 sends n2 and n3 `{beat: 1048}` (and 51 more like it, until 18.860 s).",
        "n1 logs `loaded 1 key`.",
        "A read of key 4 on n1 returns null, without sending a request to another node.",
    ]
    assert story.scope == "everything that the run recorded"


@pytest.mark.parametrize(("confirmed", "marks"), [((), ["A"]), (["power-1"], ["splitbrain", "`log`", "A"])])
def test_only_a_confirmed_fault_is_marked(tmp_path: Path, confirmed: list[str], marks: list[str]) -> None:
    disk = Disk().at(5.001).write(b"put 4 57\n").at(9).lose(0)
    assert marked(told(tmp_path, lost_write().fault("kill-1", 12, 13, ["n1"]), disk, confirmed=confirmed)) == marks


def test_an_error_is_never_shortened(tmp_path: Path) -> None:
    log(tmp_path, (6, "n1", ERROR), (7, "n1", "a harmless line " * 40))
    script = lost_write().op(8, type=Type.FAIL, key="4", error=ERROR)
    steps = text(told(tmp_path, script, messages=[message(7, "n1 db", "GET /", f"500 Internal {ERROR}")]))
    assert steps.count(ERROR) == 3 and "line …" in steps


def test_a_long_run_keeps_to_its_subject_and_says_what_it_omits(tmp_path: Path) -> None:
    others = [message(6 + number / 100, "n2 db", f"{'x' * number}!") for number in range(100)]
    own = [message(5.001, "n1 db", "SET 4 57"), message(20.001, "n1 db", "BEGIN"), message(20.002, "db n2", "FETCH")]
    story = told(tmp_path, long_load(lost_write()), messages=[*others, *own])
    assert [step.sentence for step in story.steps if " sends " in step.sentence] == [
        "n1 sends db `SET 4 57`.",
        "n1 sends db `BEGIN`.",
        "db sends n2 `FETCH`.",
    ]
    assert story.scope.startswith("those that concern the value 57 of key 4;")
    assert story.scope.endswith("the other messages and operations")


def test_no_number_of_faults_or_lines_overfills_the_screen(tmp_path: Path) -> None:
    script = lost_write()
    for number in range(2, 60):
        script.fault(f"power-{number}", 6 + number / 5, 6.1 + number / 5, {"n1": LOSS}, worker=number)
    log(tmp_path, *((6 + number / 50, "n1", f"WARN {'x' * number}") for number in range(100)))
    story = told(tmp_path, script, messages=heartbeats(50))
    assert len(story.steps) <= STEPS_MAX and "more like it" in text(story) and marked(story) == ["A"]
    assert "log lines" in story.scope


def test_each_change_of_the_value_on_each_node_is_a_step(tmp_path: Path) -> None:
    kept, removed = [{"item": 12}, {"item": 57}], [{"item": 12}, {"item": 57, "removed": True}]
    states = [*[kept] * 3, *[removed] * 3, *[kept[:1]] * 3, *[kept] * 3]
    gossip = [message(6 + at, "n1 n3", "GET /state", json.dumps(state)) for at, state in enumerate(states)]
    story = told(tmp_path, long_load(lost_write()), messages=gossip)
    assert [step.sentence.partition("gets ")[2] for step in story.steps if step.peer == "n3"] == [
        "`[{item: 12}, {item: 57}]`.",
        "`[{item: 12}, {item: 57, removed: true}]`.",
        "`[{item: 12}]`; what n3 sends no longer has 57.",
        "`[{item: 12}, {item: 57}]`; n3 has 57 again.",
    ]


def test_the_next_entry_of_a_log_is_not_said_to_lack_the_value(tmp_path: Path) -> None:
    appends = [message(at_s, "n1 n2", f"APPEND [{value}]") for at_s, value in ((5.001, 57), (6, 58))]
    assert "no longer" not in text(told(tmp_path, lost_write(), messages=appends))


@pytest.mark.parametrize(("having", "odd", "verb"), [(["n2"], "n2", "has"), (["n2", "n3"], "n1", "lacks")])
def test_the_node_that_disagrees_is_followed(tmp_path: Path, having: list[str], odd: str, verb: str) -> None:
    script = Script().op(5, f="add", key="4", value=57).op(20, key="4", value=[])
    for node in ("n2", "n3"):
        script.op(20.1, node, key="4", value=[57] * (node in having))
    chatter = ((6, node, f"{'x' * number}!") for number in range(50) for node in {"n1", "n2", "n3"} - {odd})
    log(tmp_path, *chatter, (7, odd, "truncating the log"))
    steps = text(told(tmp_path, long_load(script), anomaly=Anomaly("lost", "", cited(script))))
    assert f"{odd} logs `truncating the log`." in steps and "x!" not in steps
    assert steps.splitlines()[-1].startswith(f"{odd} disagrees with") and steps.endswith(f"last read {verb} 57.")


def cited(script: Script) -> tuple[int, ...]:
    return tuple(op.index for op in script.history() if op.process in (0, 1))


def test_the_connections_of_a_pool_are_named(tmp_path: Path) -> None:
    calls = [message(at_s, "n1 db", f"GET k{at_s}", source=f"port 1 #{at_s % 2}") for at_s in (6, 7, 8, 9)]
    assert "`GET k6` on connection 0" in text(told(tmp_path, lost_write(), messages=calls))
    assert "connection" not in text(told(tmp_path, lost_write(), messages=calls[::2]))


@pytest.mark.parametrize(
    ("kind", "resolved", "words"),
    [
        ("bump", {}, "changes the clock of n1 by +5.000 s; the time jumps to its true value at 7.000 s."),
        ("reset", {}, "changes the clock of n1 by +5.000 s for an instant."),
        ("strobe", {"period_ms": 20}, "between the true time and +5.000 s every 20 ms, until 7.000 s."),
    ],
)
def test_a_clock_is_told_as_it_behaved(tmp_path: Path, kind: str, resolved: dict[str, Any], words: str) -> None:
    fault = {
        "fault": "clock-1",
        "description": FaultDescription({Effect.SKEWS}, "Change the clock of {nodes}", "reset it").to_json(),
        "draw": {"kind": kind},
        "resolved": {"nodes": ["n1"], "offsets_ms": {"n1": 5000}} | resolved,
        "nodes": {"n1": applied()},
    }
    script = lost_write().nemesis(6, "start-clock", fault, done=6).nemesis(7, "stop-clock", fault, done=7)
    assert words in text(told(tmp_path, script))


def test_an_undone_rename_is_told_among_many_power_losses_although_the_value_cannot_be_found(tmp_path: Path) -> None:
    renamed = {"file": "replica/7", "old_name": "replica/7.tmp", "undone": ["rename"]}
    script = long_load(lost_write()).fault("power-2", 12, 12.1, {"n1": applied(files=[renamed])})
    for number in range(3, 30):
        script.fault(f"power-{number}", number / 10, number / 10 + 0.05, {"n1": LOSS}, worker=number)
    disk = Disk().at(-1).sync("/").at(11).write(b"\xff", "replica/7.tmp").sync("replica/7.tmp")
    steps = text(told(tmp_path, script, disk.rename("replica/7.tmp", "replica/7").at(12).lose(None, "replica/7")))
    assert "A rename was undone: `replica/7` on n1 got its old name `replica/7.tmp` back; n1 had not synced" in steps


def test_a_long_result_is_told_by_whether_it_has_the_value(tmp_path: Path) -> None:
    others = list(range(100, 200))
    script = Script().op(5, f="add", key="4", value=57).op(20, key="4", value=others)
    script.op(6, "n2", key="4", value=[*others, 57]).op(7, "n3", key="4", value=others)
    steps = text(told(tmp_path, script, anomaly=Anomaly("lost", "", cited(script))))
    assert "A read of key 4 on n2 has 57.\nA read of key 4 on n3 lacks 57." in steps


def test_a_long_traceback_does_not_displace_the_exchanges_of_the_failing_request(tmp_path: Path) -> None:
    names = [first + second for first in "ghijklm" for second in "nopqrst"]
    log(tmp_path, *((20.0001, "n1", f"  in function {name}") for name in names))
    others = [message(10, "n2 n3", f"message {name}") for name in names]
    story = told(tmp_path, lost_write(), messages=[*others, message(20.0002, "n1 n2", "GET blob", "not found")])
    assert "n1 sends n2 `GET blob`, and gets `not found`." in text(story)
