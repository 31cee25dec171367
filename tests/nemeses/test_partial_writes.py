"""Disk faults that leave a part of a write, and the schedules that use them."""

import errno
import json
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

import splitbrain
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.search.chooser import Chooser
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.schedule import with_deadline
from splitbrain.harness.search.space import Bounds, menu
from tests.support.judging import run_and_judge
from tests.support.supervised import needs_supervisor

pytestmark = [pytest.mark.system, needs_supervisor]

PAGE = 4096
LOG = Path(__file__).parents[2] / "benchmarks/systems/log/log.yaml"

WRITER = """
import os, sys, time
data, flag, size, *names = sys.argv[1:]
files = [os.open(f"{data}/{name}", os.O_WRONLY | os.O_CREAT | getattr(os, flag)) for name in names]
while True:
    for file in files:
        try:
            written = os.write(file, b"x" * int(size))
        except OSError as error:
            written = -error.errno
        print("wrote", written, os.lseek(file, 0, os.SEEK_CUR), flush=True)
    for file in files:
        os.fsync(file)
    time.sleep(0.1)
"""


def written_under(
    fault: dict[str, Any], folder: Path, *arguments: str, source: str = WRITER, later: Sequence[Any] = (), seed: int = 1
) -> Any:
    (folder / "writer.py").write_text(source)
    command = [str(Path(sys.executable).resolve()), "-IS", "{folder}/writer.py", "{data}", *arguments]
    roles = {"writer": {"count": 1, "command": command, "port": None}, "tests": {"idle": True}}
    test = [{"command": "sleep 4", "node": "tests", "when": "once"}]
    (folder / "writer.yaml").write_text(json.dumps({"roles": roles, "spare": ["tests"], "test": test}))
    script = [{"at": 0.5, "lasts": 0.5, **fault}, *later]
    return splitbrain.run(str(folder / "writer.yaml"), runs=folder / "runs", time=4, settle=0, seed=seed, script=script)


@pytest.mark.parametrize("flag", ["O_APPEND", "O_DSYNC"])
def test_a_power_loss_waits_for_a_record_that_crosses_a_page_and_cuts_it_there(tmp_path: Path, flag: str) -> None:
    outcome = written_under({"power": {"aim": "sync-across-pages", "interval": 2}}, tmp_path, flag, "500", "log")
    [file] = outcome.faults[0]["nodes"]["writer1"]["measured"]["files"]
    assert file["synced_size"] < file["size"] < file["size_before"]
    assert file["size"] % PAGE == 0 and not file.get("zeroed_bytes")


@pytest.mark.long
def test_a_power_loss_keeps_the_change_to_one_of_two_files(tmp_path: Path) -> None:
    fault = {"power": {"aim": "sync-across-files", "interval": 2}}
    measured = written_under(fault, tmp_path, "O_APPEND", str(PAGE), "log", "index").faults[0]["nodes"]["writer1"][
        "measured"
    ]
    assert (measured["event"], measured["lost_bytes"], measured["kept_bytes"]) == ("sync-across-files", PAGE, PAGE)


@pytest.mark.parametrize("flag", ["O_APPEND", "O_DSYNC"])
def test_a_disk_fills_within_a_write(tmp_path: Path, flag: str) -> None:
    outcome = written_under({"disk": {"kinds": "filling"}}, tmp_path, flag, "9000", "log")
    text = "".join(log.read_text() for log in outcome.folder.path.glob("logs/writer1/*.log"))
    writes = [tuple(map(int, line.split()[-2:])) for line in text.splitlines() if "wrote" in line]
    (short, offset), *refused = [write for write in writes if write[0] != 9000]
    assert short > 0 and offset % PAGE == 0
    assert set(refused) == {(-errno.ENOSPC, offset)}
    assert (9000, offset + 9000) in writes


CREATOR = """
import os, time
for number in range(30):
    try:
        file = os.open(str(number), os.O_WRONLY | os.O_CREAT)
    except OSError:
        print("no file", flush=True)
    else:
        try:
            os.write(file, b"x")
        except OSError:
            print("empty file", flush=True)
    time.sleep(0.1)
time.sleep(100)
"""


@pytest.mark.parametrize(("seed", "failure"), [(1, "no file"), (2, "empty file")])
def test_a_disk_that_fills_may_have_free_inodes(tmp_path: Path, seed: int, failure: str) -> None:
    outcome = written_under({"disk": {"kinds": "filling"}}, tmp_path, source=CREATOR, seed=seed)
    text = "".join(log.read_text() for log in outcome.folder.path.glob("logs/writer1/*.log"))
    assert set(re.findall("no file|empty file", text)) == {failure}


APPENDER = """
import os, time
log = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_DSYNC)
print("found", os.pread(log, 1 << 20, 0).count(b"a"), flush=True)
os.fsync(os.open(".", os.O_RDONLY))
acknowledged = 0
while True:
    try:
        acknowledged += os.write(log, b"a")
    except OSError as error:
        print("failed", error.errno, acknowledged, os.fstat(log).st_size, os.lseek(log, 0, os.SEEK_CUR), flush=True)
        time.sleep(100)
    time.sleep(0.1)
"""


@pytest.mark.parametrize(
    "fault",
    [{"kinds": "error"}, {"kinds": "failed-call", "trigger": {"point": "during-sync log"}}],
    ids=["error", "call"],
)
def test_a_failed_synchronous_write_is_readable_but_not_durable(tmp_path: Path, fault: dict[str, Any]) -> None:
    power = [{"at": 2, "lasts": 0.5, "power": {"loses": "all"}}]
    outcome = written_under({"disk": fault}, tmp_path, source=APPENDER, later=power)
    text = "".join(log.read_text() for log in outcome.folder.path.glob("logs/writer1/*.log"))
    [(error, acknowledged, size, offset)] = re.findall(r"failed (\d+) (\d+) (\d+) (\d+)", text)
    assert (int(error), int(size), offset) == (errno.EIO, int(acknowledged) + 1, acknowledged)
    assert re.findall(r"found (\d+)", text)[:2] == ["0", acknowledged]


def test_large_sets_are_read_only_at_the_end(tmp_path: Path) -> None:
    space = menu(PluginSpec.of(targets.expand_target({"name": str(LOG)}, tmp_path)), Bounds())
    chooser = Chooser([space], {space.target.name: Profile(large_values=("set",))}, only="crashes")
    plans = [chooser.plan(seed) for seed in range(12)]
    assert {plan.workload.options["mix"]["read"] for plan in plans if plan.value_size} == {0}


@pytest.mark.long
@pytest.mark.parametrize(
    ("family", "bug"),
    [("power", "torn-record"), ("disk", "short-write")],
    ids=["torn-writes-torn-record", "filling-disk-short-write"],
)
def test_a_log_fails_under_a_schedule_until_it_is_repaired(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, family: str, bug: str
) -> None:
    for planted, expected in ((bug, Verdict.FAIL), ("", Verdict.PASS)):
        monkeypatch.setenv("BUG", planted)
        space = menu(PluginSpec.of(targets.expand_target({"name": str(LOG)}, tmp_path)), Bounds())
        profiles = {space.target.name: Profile(syncing=("",), large_values=("set",))}
        chooser = Chooser([space], profiles, only="crash-points")
        plan = next(plan for plan, _ in map(chooser.plan, range(2)) if family in plan.families)
        assert PAGE < plan.value_size < 4 * PAGE
        result = run_and_judge(with_deadline(plan, None), [], tmp_path, Keep.NONE)
        assert Verdict.worst(claim.verdict for claim in result.judged) is expected, result
