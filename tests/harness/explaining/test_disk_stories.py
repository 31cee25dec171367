"""A value is followed through a node's files, and the steps show the event that removed it."""

from __future__ import annotations

import errno
import zlib
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness._explaining.story.copies import copies_in
from splitbrain.harness._explaining.story.steps import Story
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.running._timeline.disk_calls import DiskCall, Mark
from splitbrain.nemeses.disk import _OF_FAILED_CALL
from tests.harness.explaining.logged_disks import Disk, text, told
from tests.histories import Script, applied

OLD, NEW, OTHER = b"put 4 31\n", b"put 4 57\n", b"put 7 44\n"


def stale() -> Script:
    """Writes 57 at 5 s, and reads 31 instead at 20 s, which was written at 0.5 s."""
    return Script().op(5, f="write", key="4", value=57).op(20, key="4", value=31).op(0.5, f="write", key="4", value=31)


def power(script: Script, number: int, at_s: float, node: str = "n1", **loss: Any) -> Script:
    file = {"file": "log", "lost_bytes": 9, "size_before": 99} | loss
    return script.fault(f"power-{number}", at_s, at_s + 0.1, {node: applied(files=[file])}, worker=number)


def begun() -> Disk:
    return Disk().at(0.501).write(OLD).sync()


def stored() -> Disk:
    return begun().at(5.001).write(NEW).sync()


def snapshot(disk: Disk, data: bytes) -> Disk:
    return disk.call("create", "tmp").write(data, "tmp")


FLAWS: dict[str, tuple[Callable[[], Disk], str]] = {
    "no write": (begun, "n1 has written nothing to its files since it got 57."),
    "no sync": (lambda: begun().at(5.001).write(NEW).at(9).lose(9), "n1 writes 57 to `log`, without a sync."),
    "late write": (lambda: begun().at(6).write(NEW).at(9).lose(9), "to key 4.\nn1 writes 57 to `log`, without"),
    "sync of another file": (
        lambda: begun().at(5.001).write(NEW).sync("old").at(9).lose(9),
        "n1 writes 57 to `log`, but syncs only `old`.",
    ),
    "sync that began too early": (
        lambda: begun().at(5.001).call("begin-sync", id=2).write(NEW).call("sync", id=2).at(9).lose(9),
        "during a sync that had begun earlier",
    ),
    "retried sync": (
        lambda: begun().at(5.001).write(NEW).call("sync", error=errno.EIO).sync().at(9).lose(18, hole=(9, 18)),
        "n1 fails to sync `log` (EIO), and then syncs it again without a new write.",
    ),
    "ignored write": (lambda: begun().at(5.001).call("write", error=errno.ENOSPC), "fails to write `log` (ENOSPC)"),
    "no sync of the directory": (
        lambda: begun().at(5.001).call("create", "2").write(NEW, "2").sync("2").at(9).lose(None, "2"),
        "`2` on n1 vanished, including 57; the file was synced, but its directory was not.",
    ),
    "removal before the sync": (
        lambda: snapshot(stored().at(8), NEW).rename("tmp", "db").call("remove").at(9).lose(0, "db"),
        "n1 renames the unsynced `tmp` (which has 57) to `db` and removes `log` (which had 57).",
    ),
    "outdated snapshot": (
        lambda: snapshot(begun().at(4), OLD).sync("tmp").at(5.001).write(NEW).at(6).rename("tmp", "db").truncate(0),
        "empties `log` (which had 57); it wrote `tmp` at 4.000 s, before it got 57.",
    ),
    "write between the rename and the removal": (
        lambda: (
            snapshot(begun().at(4.99), OLD).sync("tmp").rename("tmp", "db").at(5.001).write(NEW).at(5.01).truncate(0)
        ),
        "to `db`; it wrote `tmp` at 4.990 s, before it got 57.\nn1 writes 57 to `log`, without a sync.",
    ),
    "removal before the rename": (
        lambda: snapshot(stored().at(8).truncate(0), NEW).sync("tmp").at(9.2).call("open"),
        "n1 empties `log` (which had 57), writes 57 to `tmp` and syncs it.",
    ),
    "removed file": (
        lambda: begun().at(4).call("remove").at(5.001).write(NEW, "log (deleted)"),
        "n1 removes `log` (which had the older 31).\nn1 writes 57 to the removed file `log`",
    ),
    "short write": (
        lambda: (
            begun().at(1).write(b"put").call("write", offset=12, size=6, error=errno.ENOSPC).at(5.001).write(NEW).sync()
        ),
        "n1 writes only a part of a record to `log` (ENOSPC).\nn1 cuts nothing off `log`",
    ),
    "hole of a failed sync": (
        lambda: begun().write(OTHER).call("sync", error=errno.EIO).at(5.001).write(NEW).at(9).lose(27, hole=(9, 18)),
        "kept its last write, at byte 18, but lost earlier unsynced data, at 9.",
    ),
    "discarded at the start": (
        lambda: stored().at(9.2).call("open").truncate(9),
        "After its restart, n1 opens `log` (which has 57) and cuts it to 9 bytes.",
    ),
    "file not opened": (
        lambda: begun().at(5.001).write(NEW, "2").sync("2").at(9.2).call("open"),
        "n1 opens `log` (which has the older 31), but not `2`, which has 57.",
    ),
    "wrong order": (
        lambda: begun().at(5.001).write(NEW, "10").sync("10").at(9.2).call("open", "10").call("open"),
        "n1 opens `10` (which has 57) and `log` (which has the older 31).",
    ),
}


@pytest.mark.parametrize(("disk", "expected"), FLAWS.values(), ids=FLAWS)
def test_the_steps_show_each_flaw(tmp_path: Path, disk: Callable[[], Disk], expected: str) -> None:
    story = told(tmp_path, power(stale(), 1, 9), disk())
    assert expected in text(story)
    assert story.suspects == ("power-1",)


def test_the_whole_story_of_a_missing_sync(tmp_path: Path) -> None:
    story = told(tmp_path, power(stale(), 1, 9), FLAWS["no sync"][0]())
    assert story.suspicion == "power-1 took 57 from `log` on n1."
    assert [(step.sentence, step.is_trouble) for step in story.steps[1:]] == [
        ("n1 writes 57 to `log`, without a sync.", False),
        ("n1 acknowledges the write of 57 to key 4.", False),
        ("splitbrain cuts the power of n1, until 9.100 s (power-1).", True),
        ("`log` on n1 lost 9 of its 99 bytes, including 57.", True),
        ("A read of key 4 on n1 returns the older 31.", True),
    ]


def test_a_file_that_a_restart_has_created_is_not_told_as_a_leftover(tmp_path: Path) -> None:
    disk = snapshot(begun().at(9.2).call("open"), OLD).call("open", "tmp")
    story = told(tmp_path, power(stale(), 1, 9), disk)
    assert "After its restart, n1 opens `log` (which has the older 31).\n" in text(story)


def test_a_failed_call_is_told_with_the_power_loss_that_ends_it(tmp_path: Path) -> None:
    script = stale().fault("disk-1", 4, 9, ["n1"], description=_OF_FAILED_CALL)
    story = told(tmp_path, script, stored().at(9.2).call("open").truncate(9))
    assert "splitbrain fails one disk call of n1, and cuts the power at 9.000 s (disk-1)." in text(story)


@pytest.mark.parametrize("seed", range(10))
def test_harmless_losses_never_change_the_best_suspect(tmp_path: Path, seed: int) -> None:
    random, script = Random(seed), power(stale(), 1, 9)
    for number in range(2, 9):
        power(script, number, random.uniform(0, 25), **random.choice([{"node": "n2"}, {"file": "cache"}]))
    story = told(tmp_path, script, FLAWS["no sync"][0]())
    assert story.suspicion == "power-1 took 57 from `log` on n1."
    assert "cache" not in text(story)


def test_a_loss_leads_only_if_it_reaches_the_value(tmp_path: Path) -> None:
    disk = begun().at(5.001).write(NEW).write(OTHER).at(9).lose(18).at(12).lose(9)
    assert told(tmp_path, power(power(stale(), 1, 9), 2, 12), disk).suspects[0] == "power-2"


def test_a_checkpoint_that_skips_a_deletion_is_shown_and_a_later_scratch_file_is_not(tmp_path: Path) -> None:
    script = Script().op(5, f="write", key="4").op(20, key="4", value=31).op(0.5, f="write", key="4", value=31)
    disk = snapshot(begun().at(5.001).write(b"del 4\n").sync().at(6), OLD).sync("tmp").rename("tmp", "db")
    snapshot(snapshot(disk, b"").sync("tmp").rename("tmp", "log").at(11.99), OTHER)
    story = told(tmp_path, power(power(script, 1, 9, file="x"), 2, 12, file="tmp"), disk.at(12).lose(None, "tmp"))
    assert "(which has the older 31) to `db` and renames the synced `tmp` to `log` (which had the deletion)" in text(
        story
    )
    assert story.suspects == ("power-1",) and "had itself discarded the deletion with `log`" in story.suspicion


def test_a_value_that_the_search_misses_is_not_said_to_be_unwritten(tmp_path: Path) -> None:
    """The search finds the other value, and later takes another record for this one."""
    disk = begun().at(5.001).write(b"\xff" * 9).at(9).lose(9).at(10).write(NEW)
    story = told(tmp_path, power(stale(), 1, 9), disk)
    assert "written nothing" not in text(story) and "57 to `log`" not in text(story)
    assert "`log` on n1 lost 9 of its 99 bytes, including the write of 5.001 s." in text(story)


@pytest.mark.parametrize("has_synced", [False, True])
def test_the_sync_before_the_load_is_not_credited_to_the_program(tmp_path: Path, has_synced: bool) -> None:
    disk = Disk().at(-0.000002).sync("/").at(0.501).write(OLD)
    (disk.sync() if has_synced else disk).at(5.001).write(NEW).at(9).lose(9)
    story = told(tmp_path, power(stale(), 1, 9, ever_synced=True), disk)
    assert ("the program never synced it" in text(story)) != has_synced


REPAIRS: dict[str, tuple[int, Callable[[Disk], Disk], bool]] = {
    "none": (13, lambda disk: disk, True),
    "cut off": (13, lambda disk: disk.truncate(9), False),
    "overwritten": (13, lambda disk: disk.write(OTHER, offset=9), False),
    "replaced": (13, lambda disk: disk.write(OLD, "tmp").rename("tmp", "log"), False),
    "no record was torn": (9, lambda disk: disk, False),
}


@pytest.mark.parametrize(("left", "repair", "is_blamed"), REPAIRS.values(), ids=REPAIRS)
def test_an_earlier_tear_counts_unless_it_was_repaired(
    tmp_path: Path, left: int, repair: Callable[[Disk], Disk], is_blamed: bool
) -> None:
    disk = repair(begun().write(OTHER).at(1).lose(left).at(1.2)).at(5.001).write(NEW).sync().at(9.2).call("open")
    story = told(tmp_path, power(power(power(stale(), 1, 1), 2, 4.8, file="cache"), 3, 9), disk)
    assert story.suspects == (("power-1", "power-3") if is_blamed else ("power-3",))


def test_a_tear_is_cleared_by_a_value_that_was_recovered_from_behind_it(tmp_path: Path) -> None:
    disk = Disk().write(OTHER).at(0.1).lose(4).at(0.501).write(b"\n" + OLD).at(5.001).write(NEW).sync()
    assert told(tmp_path, power(power(stale(), 1, 0.1), 2, 9), disk).suspects == ("power-2",)


def test_a_compressed_snapshot_is_not_said_to_lack_the_value(tmp_path: Path) -> None:
    disk = snapshot(stored().at(6), zlib.compress(NEW * 9)[::-1]).sync("tmp").rename("tmp", "db").truncate(0)
    story = told(tmp_path, power(stale(), 1, 9, file="cache"), disk)
    assert story.suspicion == "power-1 stopped n1 after it had got 57."


def test_without_the_value_in_the_bytes_the_story_has_the_calls_around_the_restart(tmp_path: Path) -> None:
    disk = Disk().at(5.001).write(b"\xff" * 9).sync().at(8.9).call("create", "new").write(b"\xff", "new")
    story = told(tmp_path, stale().fault("kill-1", 9, 10, ["n1"]), disk.call("remove").at(10).call("open", "new"))
    assert [step.sentence for step in story.steps if step.node and not step.peer] == [
        "n1 writes to `log` and syncs it.",
        "n1 writes to `new` and removes `log`.",
        "After its restart, n1 opens `new`.",
    ]


def crash(tmp_path: Path, script: Script, disk: Disk | None, error: str) -> Story:
    anomaly = Anomaly("failed-restart", error, details={"node": "n1", "time_s": 3.2})
    return told(tmp_path, script, disk, anomaly=anomaly)


@pytest.mark.parametrize(("error", "best"), [("cannot parse /data/state.json", "power-1"), ("no port", "power-2")])
def test_a_failed_restart_suspects_the_loss_of_the_file_that_its_error_names(
    tmp_path: Path, error: str, best: str
) -> None:
    story = crash(tmp_path, power(power(Script(), 1, 1, file="state.json"), 2, 3, file="cache"), None, error)
    assert story.suspects[0] == best and "cache" not in story.suspicion


@pytest.mark.parametrize(
    ("error", "disk", "is_suspected"),
    [
        ("cannot parse data/log", None, True),
        ("cannot parse 'log'", None, True),
        ("cannot log in", None, False),
        ("cannot parse data/log", Disk().at(2).call("create").write(OLD).sync(), False),
        ("the port is in use", begun().at(3.15).call("open"), False),
    ],
)
def test_a_crash_is_not_connected_to_a_mere_word_or_to_a_loss_that_was_overcome(
    tmp_path: Path, error: str, disk: Disk | None, is_suspected: bool
) -> None:
    story = crash(tmp_path, power(Script(), 1, 1).fault("kill-1", 3, 3.1, ["n1"]), disk, error)
    assert ("`log`" in story.suspicion) == is_suspected


@pytest.mark.parametrize(
    ("disk", "expected"),
    [
        (begun().at(2.9).truncate(0), "n1 empties `log`."),
        (snapshot(begun().at(2.9), NEW).rename("tmp", "log"), "n1 renames the unsynced `tmp` to `log`."),
    ],
)
def test_a_failed_restart_tells_how_its_file_was_made(tmp_path: Path, disk: Disk, expected: str) -> None:
    assert expected in text(crash(tmp_path, power(Script(), 1, 3), disk, "cannot parse 'log'"))


@pytest.mark.parametrize(("end", "suspects"), [(b"put 7", ("kill-1", "kill-2")), (b"", ("kill-2",))])
def test_a_kill_that_tore_a_record_between_two_writes_is_suspected(tmp_path: Path, end: bytes, suspects: Any) -> None:
    disk = (begun().write(end) if end else begun()).at(5.001).write(NEW).sync().at(9.2).call("open")
    script = stale().fault("kill-1", 1, 1.1, ["n1"]).fault("kill-2", 9, 9.1, ["n1"])
    assert told(tmp_path, script, disk).suspects == suspects


def test_of_many_copies_in_a_file_only_the_first_and_the_latest_are_followed() -> None:
    writes = [DiskCall(at, "n1", "write", "log", 9 * at, 9, values=(Mark("57", 9 * at, 2),)) for at in range(1000)]
    other = DiskCall(500, "n1", "write", "db", 0, 9, values=(Mark("57", 0, 2),))
    copies = copies_in([*writes[:500], other, *writes[500:]], "57")
    assert len(copies) < 20
    assert {writes[0], other, writes[-1]} <= {copy.made for copy in copies}


def test_an_undone_rename_is_told_once(tmp_path: Path) -> None:
    disk = begun().at(5.001).write(NEW, "tmp").sync("tmp").rename("tmp", "db")
    disk.at(9).lose(9, "tmp").lose(None, "db").at(9.2).call("open", "tmp")
    script = power(stale(), 1, 9, file="db", old_name="tmp", undone=["rename"], lost_bytes=0)
    assert text(told(tmp_path, script, disk)).count("got its old name") == 1
