"""The plan setting `reuse_disks`: runs begin with the disks of one first start, and replay without them."""

import json
import os
import stat
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

import splitbrain
from splitbrain import Verdict
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.running import simulation
from splitbrain.harness.running.cache import DiskCopy
from splitbrain.harness.running.starting import before_setup
from tests.harness.search.planning import described
from tests.harness.search.searching import plans_of
from tests.support import images
from tests.support.supervised import needs_namespaces, needs_supervisor

PLAN: dict[str, Any] = {"workload": "commands", "time": 1, "settle": 0, "concurrency": 1, "reuse_disks": True}

SERVER = """
cat notes
trap 'echo stopped at $(date +%s) >> notes; exit' TERM
echo started at $(date +%s) with $(od -An -N4 -tx4 /dev/urandom) | tee -a notes
while :; do sleep 0.5; done
"""


def target_file(folder: Path, setup: str) -> str:
    (folder / "server.sh").write_text(SERVER)
    (folder / "setup.sh").write_text(setup)
    roles = {"db": {"command": "sh server.sh", "port": None}, "tests": {"idle": True}}
    steps = {"setup": [{"command": "sh setup.sh", "node": "db", "retry": False}]}
    test = [{"command": "sleep 0.1", "node": "tests"}]
    (folder / "db.yaml").write_text(json.dumps({"roles": roles, "test": test, **steps}))
    return str(folder / "db.yaml")


def log(outcome: splitbrain.Outcome) -> list[str]:
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    return next(outcome.folder.logs.glob("db*/db.log")).read_text().splitlines()


@pytest.fixture
def first_starts(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    started, start = list[object](), simulation._first_start
    monkeypatch.setattr(simulation, "_first_start", lambda simulation: started.append(simulation) or start(simulation))
    return started


@pytest.mark.system
@needs_supervisor
def test_runs_share_one_first_start_until_a_file_changes(tmp_path: Path, first_starts: list[object]) -> None:
    target = target_file(tmp_path, "sleep 5; echo set up >> notes")
    one, other = (splitbrain.run(target, runs=tmp_path / "runs", seed=seed, **PLAN) for seed in (1, 2))
    first, setup, stopped, second = log(one)
    assert (setup, len(first_starts)) == ("set up", 1)
    assert int(first.split()[2]) < int(stopped.split()[2]) <= int(second.split()[2]), "the clock continues"
    assert log(other)[:3] == [first, setup, stopped] and log(other)[3] != second
    assert not list(one.folder.logs.glob("*/setup.log"))
    assert str(tmp_path / "setup.sh") in json.loads(one.folder.inputs.read_text())["files"]

    words = [sys.executable, "-m", "splitbrain", "replay", str(other.folder.path), "--runs", str(tmp_path / "again")]
    without_cache = {**os.environ, "SPLITBRAIN_SIM_CACHE_SIZE": "0"}
    replay = subprocess.run(words, env=without_cache, capture_output=True, text=True, timeout=120, check=False)
    assert replay.returncode == 0 and "identical" in replay.stdout, replay.stdout + replay.stderr

    (tmp_path / "setup.sh").write_text("sleep 1; echo set up anew >> notes")
    assert "set up anew" in log(splitbrain.run(target, runs=tmp_path / "runs", seed=1, **PLAN))


@pytest.mark.system
@needs_supervisor
def test_with_the_disks_before_the_setup_each_run_has_its_own_setup(tmp_path: Path, first_starts: list[object]) -> None:
    target, plan = target_file(tmp_path, "mkdir schema"), PLAN | {"reuse_disks": "before-setup"}
    for seed in (1, 2):
        outcome = splitbrain.run(target, runs=tmp_path / "runs", seed=seed, **plan)
        assert [line.split()[0] for line in log(outcome)] == ["started", "stopped", "started"]
        assert list(outcome.folder.logs.glob("*/setup.log")) and len(first_starts) == 1

    words = [sys.executable, "-m", "splitbrain", "replay", str(outcome.folder.path), "--runs", str(tmp_path / "again")]
    without_cache = {**os.environ, "SPLITBRAIN_SIM_CACHE_SIZE": "0"}
    replay = subprocess.run(words, env=without_cache, capture_output=True, text=True, timeout=300, check=False)
    assert replay.returncode == 0 and "identical" in replay.stdout, replay.stdout + replay.stderr


def test_no_node_that_needs_a_one_shot_node_starts_before_the_setup() -> None:
    nodes = (
        SystemNode("proxy", after={"web": "started"}),
        SystemNode("web", after={"db": "healthy", "migrate": "completed"}),
        SystemNode("migrate", after={"db": "healthy"}, one_shot=True),
        SystemNode("db"),
        SystemNode("standby", after={"db": "healthy"}),
    )
    assert before_setup(System(nodes)).names == ["db", "standby"]


@pytest.mark.system
@needs_supervisor
def test_a_failed_first_start_is_explained(tmp_path: Path) -> None:
    outcome = splitbrain.run(target_file(tmp_path, "echo no schema; exit 3"), runs=tmp_path, seed=1, **PLAN)
    assert outcome.verdict is Verdict.ERROR and "no schema" in str(outcome.problem)


@pytest.mark.system
@needs_namespaces
def test_a_container_keeps_its_volumes_removals_and_owners(tmp_path: Path) -> None:
    script = "ls /old /kept; stat -c %u:%a /data/owned; exec sleep 600"
    files = images.layer([images.entry("old"), images.entry("kept")])
    programs = images.programs("sh", "sleep", "ls", "rm", "stat", "chown", "chmod")
    image = images.oci_archive(tmp_path / "db.tar", programs, files, Cmd=["sh", "-c", script])
    services = {"db": {"image": image, "volumes": ["/data"], "init": True}}
    setup = ["sh", "-c", "rm /old; : > /data/owned; chown 7 /data/owned; chmod 600 /data/owned"]
    settings = {"test": [{"command": "sleep 0.1", "node": "db"}], "setup": [{"command": setup}]}
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": services, "x-splitbrain": settings}))
    outcome = splitbrain.run(str(tmp_path / "compose.yaml"), runs=tmp_path, seed=1, **PLAN)
    missing, *rest = log(outcome)
    assert "/old" in missing and "No such file" in missing and rest == ["/kept", "7:600"]


@pytest.mark.system
@needs_namespaces
def test_a_migration_runs_once_on_the_disks_before_the_setup(tmp_path: Path) -> None:
    image = images.oci_archive(tmp_path / "db.tar", images.programs("sh", "sleep", "mkdir", "cat"))
    server = ["sh", "-c", "echo started >> /data/starts; cat /data/starts; exec sleep 600"]
    migrated = {"migrate": {"condition": "service_completed_successfully"}}
    services = {
        "db": {"image": image, "command": server, "volumes": ["data:/data"], "init": True},
        "migrate": {"image": image, "command": "mkdir /data/schema", "volumes": ["data:/data"], "depends_on": ["db"]},
        "web": {"image": image, "command": "sleep 600", "depends_on": migrated, "init": True},
    }
    settings = {"test": [{"command": "sleep 0.1", "node": "web"}]}
    compose = {"services": services, "volumes": {"data": {}}, "x-splitbrain": settings}
    (tmp_path / "compose.yaml").write_text(json.dumps(compose))
    plan = PLAN | {"reuse_disks": "before-setup"}
    assert log(splitbrain.run(str(tmp_path / "compose.yaml"), runs=tmp_path, seed=1, **plan)) == ["started"] * 2


@pytest.mark.system
@needs_namespaces
def test_a_file_that_a_container_created_as_another_user_stays_its_own(tmp_path: Path) -> None:
    script = "echo started >> /tmp/own; stat -c %u /tmp/own; cat /tmp/own; exec sleep 600"
    files = images.layer([images.directory("tmp", mode=0o1777)])
    programs = images.programs("sh", "sleep", "stat", "cat")
    image = images.oci_archive(tmp_path / "db.tar", programs, files, Cmd=["sh", "-c", script], User="70:70")
    settings = {"test": [{"command": "sleep 0.1", "node": "db"}], "reuse_disks": True}
    services = {"db": {"image": image, "init": True}}
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": services, "x-splitbrain": settings}))
    outcome = splitbrain.run(str(tmp_path / "compose.yaml"), runs=tmp_path, seed=1, **PLAN)
    assert log(outcome) == ["70", "started", "started"]
    assert outcome.experiment.target.reuse_disks, "campaigns follow the setting"


@pytest.mark.system
@needs_supervisor
def test_a_campaign_still_tests_the_first_start(tmp_path: Path) -> None:
    def reusing(**hint: bool) -> int:
        plans = plans_of(described(tmp_path, command="sleep 1", **hint), range(1, 41))
        return sum(plan.reuse_disks for plan in plans)

    assert reusing() == 0 and 20 < reusing(reuse_disks=True) < 40


def test_a_copy_follows_no_link_and_forgets_when_new_files_were_made(tmp_path: Path) -> None:
    old, new = tmp_path / "old/disk", tmp_path / "new/disk"
    (old / "closed").mkdir(parents=True)
    new.mkdir(parents=True)
    (new / "stale").touch()
    (old / "closed/data").write_bytes(b"x" * 100_000)
    (old / "source.py").touch()
    os.utime(old / "source.py", ns=(5, 5))
    (old / "link").symlink_to(tmp_path)
    os.mkfifo(old / "pipe")
    (old / "closed").chmod(0o555)
    copy = DiskCopy(old.parent, [old, old / "closed"], time.time_ns() - 60 * 10**9)
    copy.restore(new.parent)
    copy.close()
    assert sorted(path.name for path in new.iterdir()) == ["closed", "link", "pipe", "source.py"]
    assert (new / "link").readlink() == tmp_path and (new / "pipe").is_fifo()
    assert (new / "closed/data").read_bytes() == b"x" * 100_000
    assert stat.S_IMODE((new / "closed").stat().st_mode) == 0o555
    assert [(new / name).stat().st_mtime_ns for name in ("source.py", "closed/data")] == [5, 0]
