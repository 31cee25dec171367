"""splitbrain removes only what it created, whatever the environment, a name or a link suggests."""

import math
import os
import shutil
import signal
import tempfile
from pathlib import Path

import pytest

from splitbrain.harness.basics.errors import ClusterError, UsageError
from splitbrain.harness.batch import builds, machines
from splitbrain.harness.batch.judged_run import Job
from splitbrain.harness.batch.pool import WorkerDied, WorkerPool
from splitbrain.harness.clusters.linux import ledger
from splitbrain.harness.clusters.local import cluster
from splitbrain.harness.clusters.programs import supervisor
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.images import downloads
from splitbrain.harness.images.downloads import Package
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.replay import snapshots

PLAN = Plan.model_validate({"target": "crdt", "workload": "set", "time": 0.2, "settle": 0, "nodes": 1, "seed": 5})
NO_PROCESS = 2**22 + 1
"""Above the highest process id of Linux."""


def users_file(folder: Path) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    file = folder / "thesis.txt"
    file.write_text("the only copy")
    return file


@pytest.fixture
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Stands in for the system's temporary folder, under every name by which Python looks for it."""
    folder = tmp_path / "temporary"
    folder.mkdir()
    for name in ("TMPDIR", "TEMP", "TMP"):
        monkeypatch.setenv(name, str(folder))
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    return folder


@pytest.fixture
def own_ledger(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ledger, "ROOT", tmp_path / "splitbrain")
    monkeypatch.setattr(ledger, "SCRATCH", tmp_path / "scratch")
    ledger.ROOT.mkdir(mode=0o755)


@pytest.mark.system
def test_the_successor_of_a_dead_ray_child_leaves_the_temporary_folder_alone(temporary: Path, tmp_path: Path) -> None:
    file = users_file(temporary)
    arguments = (builds.parts_of([]), str(tmp_path), Job(PLAN), math.inf)
    workers = machines._workers()
    try:
        assert machines.run_on_ray_worker(*arguments).failure is None
        workers.begin(None, os.getpid)
        [child] = workers.done()
        os.kill(child.result, signal.SIGKILL)
        with pytest.raises(WorkerDied):
            machines.run_on_ray_worker(*arguments)
        assert machines.run_on_ray_worker(*arguments).failure is None
        assert list(temporary.iterdir()) == [file], "nothing is removed, and nothing is left between two runs"
    finally:
        workers.__exit__(None, None, None)
        machines._workers.cache_clear()


def test_a_pool_that_was_never_entered_leaves_the_working_directory_alone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = users_file(tmp_path)
    monkeypatch.chdir(tmp_path)
    WorkerPool(1).__exit__(None, None, None)
    assert file.exists()


def test_only_marked_folders_of_dead_local_runs_are_swept(temporary: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    living = cluster.create_folder()
    with monkeypatch.context() as patched:
        patched.setattr(os, "getpid", lambda: NO_PROCESS)
        dead = cluster.create_folder()
    copy = Path(shutil.copytree(dead, f"{dead}_saved"))
    lookalikes = [users_file(temporary / f"{cluster.FOLDER_PREFIX}{n}-results") for n in (NO_PROCESS, 10**30)]
    assert cluster.sweep_folders() == [f"files {dead}"]
    assert not dead.exists()
    assert all(path.exists() for path in (living, copy, *lookalikes))


@pytest.mark.usefixtures("own_ledger")
@pytest.mark.linux
def test_a_runtime_directory_that_holds_a_users_folder_named_splitbrain() -> None:
    files = [users_file(ledger.ROOT / name) for name in ("docs", "0123456789", "sim-0000")]
    (ledger.ROOT / "empty").mkdir()
    cut_off = ledger.ROOT / "abcdef0123"
    cut_off.mkdir()
    (cut_off / "record.json.new").write_text("{")
    supervisor.sweep_folders()
    with supervisor.take_folder():
        pass
    assert all(file.exists() for file in files) and (ledger.ROOT / "empty").exists()
    assert not cut_off.exists()


@pytest.mark.usefixtures("own_ledger")
@pytest.mark.linux
def test_a_link_in_place_of_the_scratch_directory_is_not_followed(tmp_path: Path) -> None:
    file = users_file(tmp_path / "elsewhere" / "sim-0000")
    ledger.SCRATCH.symlink_to(tmp_path / "elsewhere")
    with pytest.raises(ClusterError, match="only this user"), supervisor.take_folder():
        pass
    assert file.exists()


@pytest.mark.usefixtures("own_ledger")
def test_a_saved_copy_of_a_simulations_folder_is_not_swept() -> None:
    ledger.SCRATCH.mkdir(mode=0o700)
    saved, dead = (users_file(ledger.SCRATCH / name) for name in ("sim-0003.saved", "sim-0003"))
    supervisor.sweep_folders()
    assert saved.exists() and not dead.exists()


def test_a_folder_in_the_cache_that_was_not_downloaded_is_refused(tmp_path: Path) -> None:
    file = users_file(tmp_path / "npm" / "kv-1")
    for _ in range(2):
        with pytest.raises(UsageError, match="was not downloaded by splitbrain"):
            downloads.fetch(Package(npm="kv", version="1"), tmp_path)
    assert file.exists()


def test_a_relative_cache_directory_is_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", ".")
    assert downloads.cache_directory() == Path.home() / ".cache" / "splitbrain" / "packages"


@pytest.mark.system
def test_replaying_up_to_a_moment_does_not_replace_a_users_folder(tmp_path: Path) -> None:
    run = execute(resolve(PLAN), tmp_path).folder
    like_a_draft = users_file(run.path / "until-200ms.part")
    snapshots.save_snapshot(run, 0.2, last=0)
    assert like_a_draft.exists()
    file = users_file(run.path / "until-100ms")
    with pytest.raises(UsageError, match="move it elsewhere"):
        snapshots.save_snapshot(run, 0.1, last=0)
    assert file.exists()
