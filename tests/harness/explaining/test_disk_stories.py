"""A value is followed through a node's files, and the steps show the event that removed it."""

import errno
import zlib
from collections.abc import Callable
from functools import reduce
from itertools import product
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.explaining.copies import copies_in
from splitbrain.harness.explaining.story import Story
from splitbrain.harness.history.operation import Type
from splitbrain.harness.timeline.logs import DiskCall, Mark
from splitbrain.nemeses.disk import _OF_FAILED_CALL
from tests.harness.explaining.logged_disks import Disk, faults, long_load, message, text, told
from tests.support.histories import Script, applied, ns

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
    "no sync": (lambda: begun().at(5.001).write(NEW).at(9).lose(9), "n1 writes 57 to `log`, without a sync."),
    "late write": (lambda: begun().at(6).write(NEW).at(9).lose(9), "to key 4.\nn1 writes 57 to `log`, without"),
    "sync of another file": (
        lambda: begun().at(5.001).write(NEW).sync("old").at(9).lose(9),
        "n1 writes 57 to `log`, without a sync.\nn1 syncs `old`.",
    ),
    "sync that began too early": (
        lambda: begun().at(5.001).call("begin-sync", id=2).write(NEW).call("sync", id=2).at(9).lose(9),
        "and syncs it; that sync began at 5.001 s, before the last write.",
    ),
    "retried sync": (
        lambda: begun().at(5.001).write(NEW).call("sync", error=errno.EIO).sync().at(9).lose(18, hole=(9, 18)),
        "n1 fails to sync `log` (EIO).\nn1 syncs `log`.",
    ),
    "ignored write": (lambda: begun().at(5.001).call("write", error=errno.ENOSPC), "fails to write `log` (ENOSPC)"),
    "no sync of the directory": (
        lambda: begun().at(5.001).call("create", "2").write(NEW, "2").sync("2").at(9).lose(None, "2"),
        "`2` on n1, which had 57, vanished; n1 had not synced the directory since the file's creation.",
    ),
    "first sync of a new file": (
        lambda: (
            begun().at(5.001).call("create", "2").write(NEW, "2").call("begin-sync", "2", id=2).at(9).lose(None, "2")
        ),
        "`2` on n1, which had 57, vanished.",
    ),
    "removal before the sync": (
        lambda: snapshot(stored().at(8), NEW).rename("tmp", "db").call("remove").at(9).lose(0, "db"),
        "writes 57 to it and renames it to `db`, without a sync.\nn1 removes `log` (which had 57).",
    ),
    "outdated snapshot": (
        lambda: snapshot(begun().at(4), OLD).sync("tmp").at(5.001).write(NEW).at(6).rename("tmp", "db").truncate(0),
        "n1 renames `tmp` (which has the older 31) to `db`.\nn1 empties `log` (which had 57).",
    ),
    "write between the rename and the removal": (
        lambda: (
            snapshot(begun().at(4.99), OLD).sync("tmp").rename("tmp", "db").at(5.001).write(NEW).at(5.01).truncate(0)
        ),
        "renames it to `db`.\nn1 writes 57 to `log` and empties it",
    ),
    "removal before the rename": (
        lambda: snapshot(stored().at(8).truncate(0), NEW).sync("tmp").at(9.2).call("open"),
        "n1 empties `log` (which had 57).\nn1 creates `tmp`, writes 57 to it and syncs it.",
    ),
    "removed file": (
        lambda: begun().at(4).call("remove").at(5.001).write(NEW, "log (deleted)"),
        "n1 removes `log` (which had the older 31).\nn1 writes 57 to the removed file `log`",
    ),
    "short write": (
        lambda: (
            begun().at(1).write(b"put").call("write", offset=12, size=6, error=errno.ENOSPC).at(5.001).write(NEW).sync()
        ),
        "(ENOSPC).\nn1 writes 57 to `log` and syncs it; it writes on behind the torn write, at byte 12.",
    ),
    "hole of a failed sync": (
        lambda: begun().write(OTHER).call("sync", error=errno.EIO).at(5.001).write(NEW).at(9).lose(27, hole=(9, 18)),
        "kept its last write, at byte 18, but lost earlier unsynced data, at bytes 9 to 18; it still has 57.",
    ),
    "discarded at the start": (
        lambda: stored().at(9.2).call("open").truncate(9),
        "n1 opens `log` (which has 57) and cuts it to 9 bytes.",
    ),
    "checkpoint at the start": (
        lambda: stored().at(9.2).call("open").write(OTHER, "db").truncate(0),
        "n1 opens `log` (which has 57).\nn1 writes 9 bytes to `db`.\nn1 empties `log` (which had 57).",
    ),
    "synced replacement at the start": (
        lambda: stored().at(9.2).call("open").write(OLD, "tmp").sync("tmp").rename("tmp", "log"),
        "n1 writes the older 31 to `tmp`, syncs it and renames it to `log` (which had 57).",
    ),
    "unsynced replacement at the start": (
        lambda: stored().at(9.2).call("open").write(OLD, "tmp").sync("tmp").write(OTHER, "tmp").rename("tmp", "log"),
        "and syncs it.\nn1 writes 9 bytes to `tmp` and renames it to `log` (which had 57).",
    ),
    "many files at the start": (
        lambda: reduce(lambda disk, file: disk.call("open", file), ["log", *"abcd"], stored().at(9.2)).truncate(0),
        "n1 opens 2 other files, `log` (which has 57), `c` and `d`.\nn1 empties `log`",
    ),
    "file not opened": (
        lambda: begun().at(5.001).write(NEW, "2").sync("2").at(9.2).call("open"),
        "n1 opens `log` (which has the older 31).\nAfter its restart, n1 does not open `2`, which has 57.",
    ),
    "file removed unread": (
        lambda: begun().at(5.001).write(NEW, "2").sync("2").at(9.2).call("open").call("remove", "2"),
        "n1 opens `log` (which has the older 31).\nn1 removes `2` (which had 57).",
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
    assert faults(story) == ["power-1"]


def test_a_loss_behind_the_value_is_not_marked(tmp_path: Path) -> None:
    disk = stored().at(8.9).write(OTHER).at(9).lose(18).at(9.2).call("open")
    story = told(tmp_path, power(stale(), 1, 9), disk, confirmed=["power-1"])
    assert "at 9.100 s.\n`log` on n1 lost 9 of its 99 bytes; it still has 57." in text(story)
    assert [step.sentence.split()[0] for step in story.steps if step.is_trouble] == ["splitbrain", "A"]


def test_a_failed_call_is_told_with_the_power_loss_that_ends_it(tmp_path: Path) -> None:
    script = stale().fault("disk-1", 4, 9, ["n1"], description=_OF_FAILED_CALL)
    story = told(tmp_path, script, stored().at(9.2).call("open").truncate(9))
    assert "splitbrain fails one disk call of n1, and cuts the power at 9.000 s." in text(story)


@pytest.mark.parametrize("seed", range(10))
def test_harmless_losses_never_displace_the_one_that_took_the_value(tmp_path: Path, seed: int) -> None:
    random, script = Random(seed), power(stale(), 1, 9)
    for number in range(2, 9):
        power(script, number, random.uniform(0, 25), **random.choice([{"node": "n2"}, {"file": "cache"}]))
    story = told(tmp_path, script, FLAWS["no sync"][0]())
    assert "including 57" in text(story) and "power-1" in faults(story)


@pytest.mark.parametrize("has_synced", [False, True])
def test_the_sync_before_the_load_is_not_credited_to_the_program(tmp_path: Path, has_synced: bool) -> None:
    disk = Disk().at(-0.000002).sync("/").at(0.501).write(OLD)
    (disk.sync() if has_synced else disk).at(5.001).write(NEW).at(9).lose(9)
    story = told(tmp_path, power(stale(), 1, 9, ever_synced=True), disk)
    assert ("n1 never synced it" in text(story)) != has_synced


REPAIRS: dict[str, tuple[int, Callable[[Disk], Disk], bool]] = {
    "none": (13, lambda disk: disk, True),
    "cut off": (13, lambda disk: disk.truncate(9), False),
    "overwritten": (13, lambda disk: disk.write(OTHER, offset=9), False),
    "replaced": (13, lambda disk: disk.write(OLD, "tmp").rename("tmp", "log"), False),
    "no record was torn": (9, lambda disk: disk, False),
}


@pytest.mark.parametrize(("left", "repair", "is_told"), REPAIRS.values(), ids=REPAIRS)
def test_an_earlier_tear_is_told_unless_it_was_repaired(
    tmp_path: Path, left: int, repair: Callable[[Disk], Disk], is_told: bool
) -> None:
    disk = repair(begun().write(OTHER).at(1).lose(left).at(1.2)).at(5.001).write(NEW).sync().at(9.2).call("open")
    story = told(tmp_path, power(power(power(stale(), 1, 1), 2, 4.8, file="cache"), 3, 9), disk)
    assert ("behind the torn write, at byte 13" in text(story)) == is_told


def test_a_compressed_snapshot_is_not_said_to_lack_the_value(tmp_path: Path) -> None:
    disk = snapshot(stored().at(6), zlib.compress(NEW * 9)[::-1]).sync("tmp").rename("tmp", "db").truncate(0)
    story = told(tmp_path, power(stale(), 1, 9, file="cache"), disk)
    assert "syncs it and renames it to `db`.\nn1 empties `log` (which had 57)." in text(story)
    assert "lacks" not in text(story) and "without" not in text(story)


def crash(tmp_path: Path, script: Script, disk: Disk | None, error: str) -> Story:
    anomaly = Anomaly("failed-restart", error, details={"node": "n1", "time_s": 3.2})
    return told(tmp_path, script, disk, anomaly=anomaly)


@pytest.mark.parametrize(
    ("disk", "expected"),
    [
        (begun().at(2.9).truncate(0), "n1 empties `log`."),
        (snapshot(begun().at(2.9), NEW).rename("tmp", "log"), "renames it to `log`, without a sync."),
    ],
)
def test_a_failed_restart_tells_how_its_file_was_made(tmp_path: Path, disk: Disk, expected: str) -> None:
    assert expected in text(crash(tmp_path, power(Script(), 1, 3), disk, "cannot parse 'log'"))


@pytest.mark.parametrize(
    ("event", "is_created_again", "name"),
    [("after-append", False, "log"), ("after-append", True, "new"), ("before-rename", False, "new")],
)
def test_a_fault_names_an_open_file_as_it_is_called_now(
    tmp_path: Path, event: str, is_created_again: bool, name: str
) -> None:
    disk = Disk().at(1).write(OLD, "new").rename("new", "log")
    if is_created_again:
        disk.write(OLD, "new")
    hit = {"nodes": ["n1"], "file": "new", "point": f"{event} new", "moment": "at `new`"}
    record = {"fault": "kill-1", "draw": {}, "resolved": hit, "nodes": {"n1": applied()}}
    script = stale()
    script.nemesis(6, "start-kill", record, done=6.01, result=record)
    assert f"kills n1 at `{name}`" in text(told(tmp_path, script, disk.at(5.001).write(NEW), confirmed=["kill-1"]))


def test_a_short_write_is_told_although_many_kills_follow(tmp_path: Path) -> None:
    """The simulator logs the error of a short write before its first part."""
    disk = begun().at(1).call("write", offset=12, size=6, error=errno.ENOSPC).write(b"put")
    disk.at(5.001).write(NEW).sync().at(6.2).call("open").truncate(9)
    script = stale()
    for number in range(1, 9):
        script.fault(f"kill-{number}", 5 + number, 5.1 + number, ["n1"])
    story = told(tmp_path, script, disk)
    assert "(ENOSPC)" in text(story) and "writes on behind the torn write" in text(story)
    assert "opens `log` (which has 57) and cuts it to 9 bytes" in text(story)


def test_a_stop_between_two_renames_is_told_with_the_file_that_the_restart_misses(tmp_path: Path) -> None:
    disk = snapshot(stored().at(8.999), NEW).rename("log", "log.old").at(9).lose(0, "tmp")
    disk.at(9.2).call("open", error=errno.ENOENT).call("create")
    steps = text(told(tmp_path, power(stale(), 1, 9, file="tmp"), disk))
    assert "renames `log` (which has 57) to `log.old`" in steps
    assert "n1 does not find `log`.\nAfter its restart, n1 does not open `log.old`, which has 57." in steps


def test_a_checkpoint_is_told_if_the_node_reopened_the_value_and_still_lacks_it(tmp_path: Path) -> None:
    disk = snapshot(stored().at(5.2), b"applied 2").sync("tmp").rename("tmp", "checkpoint").at(9.2).call("open")
    steps = text(told(tmp_path, stale().fault("kill-1", 9, 9.1, ["n1"]), disk))
    assert "syncs it and renames it to `checkpoint`." in steps and "opens `log` (which has 57)" in steps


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
    steps = text(told(tmp_path, script, disk))
    assert steps.count("got its old name") == 1 and "A rename was undone: `db` on n1, which had 57," in steps


@pytest.mark.parametrize("data", [OLD, NEW])
def test_without_a_fault_the_call_that_ended_the_last_copy_is_told(tmp_path: Path, data: bytes) -> None:
    disk = snapshot(stored().at(6), data).rename("tmp", "log")
    is_told = "writes the older 31 to it and renames it to `log` (which had 57)." in text(told(tmp_path, stale(), disk))
    assert is_told == (data == OLD)


@pytest.mark.parametrize(("replied_s", "is_first"), [(5.0005, True), (5.001001, False)], ids=["earlier", "at once"])
def test_an_acknowledgement_is_dated_by_its_sending(tmp_path: Path, replied_s: float, is_first: bool) -> None:
    script = power(stale(), 1, 9)
    ended_ns = next(op.time for op in script.history() if op.value == 57 and op.type is Type.OK)
    request = message(5, "client n1", "put 4 57", replied_ns=ns(replied_s), answered_ns=ended_ns)
    story = told(tmp_path, script, begun().at(5.001).write(NEW).at(9).lose(9), [request])
    assert (text(story).index("write of 57") < text(story).index("n1 writes 57")) is is_first


@pytest.mark.parametrize(
    ("reaction", "expected"),
    [
        (lambda disk: disk.rename("tmp", "db"), "n1 renames `tmp` to `db`."),
        (lambda disk: disk.call("remove", "tmp"), "n1 removes `tmp`."),
        (lambda disk: disk.sync("tmp"), "n1 syncs `tmp`."),
    ],
    ids=["rename", "remove", "sync"],
)
def test_a_long_story_tells_what_became_of_a_file_after_a_failed_call(
    tmp_path: Path, reaction: Callable[[Disk], Disk], expected: str
) -> None:
    disk = stored()
    for place, name in enumerate(map("".join, product("ghijkl", repeat=2))):
        disk.at(6 + place / 100).call("create", name)
    snapshot(disk.at(7), OTHER).call("write", "tmp", error=errno.ENOSPC).write(OTHER)
    steps = text(told(tmp_path, long_load(stale()), reaction(disk)))
    assert f"n1 fails to write `tmp` (ENOSPC).\n{expected}" in steps and "`gg`" not in steps
