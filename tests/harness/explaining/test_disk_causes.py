"""A value is followed through a node's files, and the event that removed it is blamed."""

from __future__ import annotations

import errno
import zlib
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness._explaining.story.value.copies import copies_in
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.running._timeline.disk_calls import DiskCall, Mark
from tests.harness.explaining.logged_disks import Disk, told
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
    "no write": (begun, "n1 had the value only in memory"),
    "no sync": (lambda: begun().at(5.001).write(NEW).at(9).lose(9), "had not synced `log` since it wrote the value"),
    "late write": (lambda: begun().at(6).write(NEW).at(9).lose(9), "wrote the value to `log` only at 6.000 s"),
    "sync of another file": (
        lambda: begun().at(5.001).write(NEW).sync("old").at(9).lose(9),
        "before the acknowledgement, it synced only `old`",
    ),
    "sync that began too early": (
        lambda: begun().at(5.001).call("begin-sync", id=2).write(NEW).call("sync", id=2).at(9).lose(9),
        "had begun before that write",
    ),
    "retried sync": (
        lambda: begun().at(5.001).write(NEW).call("sync", error=errno.EIO).sync().at(9).lose(18, hole=(9, 18)),
        "the sync of `log` failed with EIO. n1 retried the sync",
    ),
    "ignored write": (lambda: begun().at(5.001).call("write", error=errno.ENOSPC), "write of `log` failed with ENOSPC"),
    "no sync of the directory": (
        lambda: begun().at(5.001).call("create", "2").write(NEW, "2").sync("2").at(9).lose(None, "2"),
        "had synced `2` with the value, but not its directory",
    ),
    "removal before the sync": (
        lambda: snapshot(stored().at(8), NEW).rename("tmp", "db").call("remove").at(9).lose(0, "db"),
        "removed `log` at 8.000 s, which had the synced copy of the value, but it had not yet synced the new copy",
    ),
    "outdated snapshot": (
        lambda: snapshot(begun().at(4), OLD).sync("tmp").at(5.001).write(NEW).at(6).rename("tmp", "db").truncate(0),
        "It had written `tmp` at 4.000 s, before the value arrived",
    ),
    "removal before the rename": (
        lambda: snapshot(stored().at(8).truncate(0), NEW).sync("tmp").at(9.2).call("open"),
        "truncated `log` to 0 bytes at 8.000 s, which had the value, before `tmp` had taken its place",
    ),
    "removed file": (
        lambda: begun().at(4).call("remove").at(5.001).write(NEW, "log (deleted)"),
        "removed `log` at 4.000 s, but went on writing to the old file",
    ),
    "short write": (
        lambda: begun().call("write", offset=12, size=6, error=errno.ENOSPC).write(b"put").at(5.001).write(NEW).sync(),
        "a write to `log` was cut short at byte 12",
    ),
    "hole of a failed sync": (
        lambda: begun().write(OTHER).call("sync", error=errno.EIO).at(5.001).write(NEW).at(9).lose(27, hole=(9, 18)),
        "so power-1 left a hole at byte 9",
    ),
    "discarded at the start": (
        lambda: stored().at(9.2).call("open").truncate(9),
        "After its restart, n1 truncated `log` to 9 bytes",
    ),
    "file not opened": (
        lambda: begun().at(5.001).write(NEW, "2").sync("2").at(9.2).call("open"),
        "survived power-1 in `2`, at byte 6, but n1 did not open that file",
    ),
    "wrong order": (
        lambda: begun().at(5.001).write(NEW, "10").sync("10").at(9.2).call("open", "10").call("open"),
        "n1 opened that file before `log`, which has the older value",
    ),
}


@pytest.mark.parametrize(("disk", "expected"), FLAWS.values(), ids=FLAWS)
def test_each_flaw_is_named(tmp_path: Path, disk: Callable[[], Disk], expected: str) -> None:
    assert expected in told(tmp_path, power(stale(), 1, 9), disk()).conclusion


def test_the_steps_have_each_file_of_the_value(tmp_path: Path) -> None:
    story = told(tmp_path, power(stale(), 1, 9), FLAWS["removal before the sync"][0]())
    assert [step.text for step in story.steps if step.node == "n1" and not step.peer] == [
        "writes 57 to `log` at byte 15; synced at 5.001 s",
        "writes 57 to `tmp` at byte 6; not synced",
        "creates `tmp`, writes to it, renames it to `db`, removes `log`",
    ]


@pytest.mark.parametrize("seed", range(10))
def test_harmless_losses_never_change_the_blame(tmp_path: Path, seed: int) -> None:
    random, script = Random(seed), power(stale(), 1, 9)
    for number in range(2, 9):
        power(script, number, random.uniform(0, 25), **random.choice([{"node": "n2"}, {"file": "cache"}]))
    cause = told(tmp_path, script, FLAWS["no sync"][0]()).cause
    assert (cause.faults, cause.loss.file) == (("power-1",), "log")


def test_a_loss_is_blamed_only_if_it_reaches_the_value(tmp_path: Path) -> None:
    disk = begun().at(5.001).write(NEW).write(OTHER).at(9).lose(18).at(12).lose(9)
    assert told(tmp_path, power(power(stale(), 1, 9), 2, 12), disk).cause.faults == ("power-2",)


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
    cause = told(tmp_path, power(power(power(stale(), 1, 1), 2, 4.8, file="cache"), 3, 9), disk).cause
    assert cause.faults == (("power-1", "power-3") if is_blamed else ("power-3",))


def test_a_tear_is_cleared_by_a_value_that_was_recovered_from_behind_it(tmp_path: Path) -> None:
    disk = Disk().write(OTHER).at(0.1).lose(4).at(0.501).write(b"\n" + OLD).at(5.001).write(NEW).sync()
    assert told(tmp_path, power(power(stale(), 1, 0.1), 2, 9), disk).cause.faults == ("power-2",)


def test_a_compressed_snapshot_is_not_said_to_lack_the_value(tmp_path: Path) -> None:
    disk = snapshot(stored().at(6), zlib.compress(NEW * 9)[::-1]).sync("tmp").rename("tmp", "db").truncate(0)
    cause = told(tmp_path, power(stale(), 1, 9, file="cache"), disk).cause
    assert cause.text == "n1 had the value before power-1, but it was gone after the restart."


def test_without_the_value_in_the_bytes_the_story_has_the_calls_around_the_restart(tmp_path: Path) -> None:
    disk = Disk().at(5.001).write(b"\xff" * 9).sync().at(8.9).call("create", "new").write(b"\xff", "new")
    story = told(tmp_path, stale().fault("kill-1", 9, 10, ["n1"]), disk.call("remove").at(10).call("open", "new"))
    texts = [step.text or step.trouble[:6] for step in story.steps if not step.peer]
    assert texts == ["writes to `log`, syncs it", "creates `new`, writes to it, removes `log`", "kill-1", "opens `new`"]


def test_without_the_value_in_the_bytes_a_lost_write_is_still_connected(tmp_path: Path) -> None:
    disk = Disk().at(5.001).write(b"\xff" * 9).write(b"\xfe" * 9).at(9).lose(9).at(12).lose(0)
    cause = told(tmp_path, power(power(stale(), 1, 9), 2, 12), disk).cause
    assert (cause.faults, cause.text) == (("power-2",), "n1 had not synced `log` since it received the value.")


def crash(tmp_path: Path, script: Script, disk: Disk | None, error: str) -> Any:
    anomaly = Anomaly("failed-restart", error, details={"node": "n1", "time_s": 3.2})
    return told(tmp_path, script, disk, anomaly=anomaly)


@pytest.mark.parametrize(("error", "blamed"), [("cannot parse /data/state.json", ("power-1",)), ("no port", None)])
def test_a_failed_restart_is_blamed_on_the_loss_of_the_file_that_its_error_names(
    tmp_path: Path, error: str, blamed: Any
) -> None:
    story = crash(tmp_path, power(power(Script(), 1, 1, file="state.json"), 2, 3, file="cache"), None, error)
    assert (story.cause and story.cause.faults) == blamed
    assert bool(story.near) == (blamed is None)


def test_the_file_of_the_last_error_is_blamed_before_that_of_an_earlier_one(tmp_path: Path) -> None:
    log = ["error: cannot write /data/cache", "error: cannot parse /data/state.json"]
    anomaly = Anomaly("failed-restart", "n1 exited", details={"node": "n1", "time_s": 3.2, "log": log})
    script = power(power(Script(), 1, 1, file="state.json"), 2, 3, file="cache")
    assert told(tmp_path, script, None, anomaly=anomaly).cause.faults == ("power-1",)


@pytest.mark.parametrize(
    ("error", "disk", "is_blamed"),
    [
        ("cannot parse data/log", None, True),
        ("cannot parse 'log'", None, True),
        ("cannot log in", None, False),
        ("cannot parse data/log", Disk().at(2).call("create").write(OLD).sync(), False),
        ("the port is in use", begun().at(3.15).call("open"), False),
    ],
)
def test_a_crash_is_not_blamed_on_a_mere_word_or_on_a_loss_that_was_overcome(
    tmp_path: Path, error: str, disk: Disk | None, is_blamed: bool
) -> None:
    story = crash(tmp_path, power(Script(), 1, 1).fault("kill-1", 3, 3.1, ["n1"]), disk, error)
    assert (story.cause is not None) == is_blamed


@pytest.mark.parametrize(
    ("disk", "expected"),
    [
        (begun().at(2.9).truncate(0), "had emptied that file to rewrite it in place"),
        (snapshot(begun().at(2.9), NEW).rename("tmp", "log"), "had renamed `tmp` to that name without syncing"),
    ],
)
def test_a_failed_restart_tells_how_its_file_was_made(tmp_path: Path, disk: Disk, expected: str) -> None:
    assert expected in crash(tmp_path, power(Script(), 1, 3), disk, "cannot parse 'log'").conclusion


@pytest.mark.parametrize(("end", "blamed"), [(b"put 7", ("kill-1", "kill-2")), (b"", ("kill-2",))])
def test_a_record_that_a_kill_tore_between_two_writes_is_blamed(tmp_path: Path, end: bytes, blamed: Any) -> None:
    disk = (begun().write(end) if end else begun()).at(5.001).write(NEW).sync().at(9.2).call("open")
    script = stale().fault("kill-1", 1, 1.1, ["n1"]).fault("kill-2", 9, 9.1, ["n1"])
    assert told(tmp_path, script, disk).cause.faults == blamed


def test_a_missing_sync_is_not_blamed_if_a_kill_left_the_file_whole(tmp_path: Path) -> None:
    renamed = snapshot(begun().at(2.9), NEW).rename("tmp", "log")
    assert crash(tmp_path, Script().fault("kill-1", 3, 3.1, ["n1"]), renamed, "cannot parse 'log'").cause is None


@pytest.mark.parametrize(("later_writes", "is_blamed"), [(0, True), (9, False)])
def test_a_kill_is_blamed_only_if_it_interrupted_the_work_on_a_new_file(
    tmp_path: Path, later_writes: int, is_blamed: bool
) -> None:
    disk = Disk().at(2).call("create", "db.pid").write(b"7", "db.pid")
    for _ in range(later_writes):
        disk.write(OLD)
    story = crash(tmp_path, Script().fault("kill-1", 3, 3.1, ["n1"]), disk, "db.pid exists")
    assert (story.cause is not None) == is_blamed


def test_of_many_copies_in_a_file_only_the_first_and_the_latest_are_followed() -> None:
    writes = [DiskCall(at, "n1", "write", "log", 9 * at, 9, values=(Mark("57", 9 * at, 2),)) for at in range(1000)]
    other = DiskCall(500, "n1", "write", "db", 0, 9, values=(Mark("57", 0, 2),))
    copies = copies_in([*writes[:500], other, *writes[500:]], "57")
    assert len(copies) < 20
    assert {writes[0], other, writes[-1]} <= {copy.made for copy in copies}
