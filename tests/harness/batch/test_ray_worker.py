"""What a worker of a Ray cluster does for a run, and how the run comes back, without Ray."""

import json
import math
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import ClusterError, UsageError
from splitbrain.harness.batch import builds, machines
from splitbrain.harness.batch.judged_run import Job, Keep
from splitbrain.harness.batch.machines import VersionMismatch
from splitbrain.harness.batch.pool import WorkerDied, WorkerPool
from splitbrain.harness.plans.plan import Plan, PluginSpec
from tests.support.sockets import reserved_port

PLAN = Plan.model_validate({"target": "crdt", "workload": "set", "time": 1, "nodes": 3, "seed": 5})


@pytest.fixture
def parts() -> Iterator[builds.Parts]:
    yield builds.parts_of([])
    machines._workers().__exit__(None, None, None)
    machines._workers.cache_clear()


@pytest.mark.system
def test_a_kept_run_comes_back_with_its_folder(parts: builds.Parts, tmp_path: Path) -> None:
    done = machines.run_on_ray_worker(parts, str(tmp_path), Job(PLAN, [], Keep.ALL), math.inf)
    assert done.failure is None, done.traceback
    there, packed = done.result
    assert not Path(there.folder).exists()
    found = machines._with_local_folder(there, packed, PLAN, tmp_path / "runs & more")
    folder = Path(found.folder)
    assert folder.parent == tmp_path / "runs & more" / "crdt"
    assert json.loads((folder / "verdict.json").read_text())["run"] == found.folder
    report = (folder / "report.html").read_text()
    assert there.folder not in report
    assert str(folder).replace("&", "&amp;") in report
    assert (folder / "history.arrow").exists()


@pytest.mark.system
def test_a_run_that_is_not_kept_brings_no_folder(parts: builds.Parts, tmp_path: Path) -> None:
    there, packed = machines.run_on_ray_worker(parts, str(tmp_path), Job(PLAN, [], Keep.FAILURES), math.inf).result
    assert (there.folder, packed) == ("", b"")
    assert machines._with_local_folder(there, packed, PLAN, tmp_path) == there
    assert not [*tmp_path.iterdir()]


def test_a_machine_with_another_version_refuses(tmp_path: Path) -> None:
    done = machines.run_on_ray_worker(
        {(builds.CODE, "splitbrain"): "0.0.1 (abc)"}, str(tmp_path), Job(PLAN, [], Keep.ALL), math.inf
    )
    assert isinstance(done.failure, VersionMismatch)


@pytest.mark.system
def test_a_lost_process_is_raised_for_ray_to_repeat_the_run(
    parts: builds.Parts, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lose(workers: WorkerPool, *_: Any) -> None:
        begin(workers, None, exit_at_once)

    begin = WorkerPool.begin
    monkeypatch.setattr(WorkerPool, "begin", lose)
    with pytest.raises(WorkerDied, match="exited with code 7"):
        machines.run_on_ray_worker(parts, str(tmp_path), Job(PLAN, [], Keep.ALL), math.inf)


def exit_at_once() -> None:
    os._exit(7)


@pytest.mark.parametrize("address", ["ray://127.0.0.1:10001", "local", "127.0.0.1", "127.0.0.1:port", ":6379"])
def test_an_address_of_another_form_is_a_mistake(address: str) -> None:
    with pytest.raises(UsageError, match="expected the head node's HOST:PORT"):
        machines.connect_to_ray(address)


def test_an_address_where_nothing_answers_is_reported_at_once() -> None:
    with reserved_port() as port, pytest.raises(ClusterError, match="cannot connect to a Ray cluster at 127"):
        machines.connect_to_ray(f"127.0.0.1:{port}")


def test_runs_on_real_nodes_are_refused_before_anything_is_joined() -> None:
    plan = PLAN.model_copy(update={"cluster": PluginSpec.of("process")})
    with pytest.raises(UsageError, match="simulated runs only: runs on the process cluster"):
        machines.choose_pool("auto", None, [plan])


def test_without_ray_it_says_how_to_install_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "ray", None)
    with pytest.raises(UsageError, match=r"pip install 'ray>="):
        machines.connect_to_ray("auto")
