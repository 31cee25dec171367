"""`--ray`: commands on a cluster of two workers, which give what they give on one machine."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import pytest
from waiting import until

from tests.harness.cli.ray_cluster import RayCluster, ray_cluster, runs, without_times

FORGETFUL = ("campaign", "crdt", "--bug", "forgets-removals", "--workload", "cart", "--time", "2s", "--seeds", "6")
CLAIMS = """
defaults: {time: 2s, seeds: 2, workload: set}
claims:
  - {id: converges, target: crdt, expect: converges}
"""
STALE_READ = """
{target: crdt, workload: {name: register, keys: 1, rate: 100}, nodes: 2, concurrency: 2, time: 1s, settle: 0s, seed: 1,
 expect: [linearizable]}
"""
WAIT_S = 240.0

pytestmark = [pytest.mark.ray, pytest.mark.alone]


@pytest.fixture(scope="module")
def cluster() -> Iterator[RayCluster]:
    with ray_cluster(workers=2) as started:
        yield started
    assert not started.processes()


@contextmanager
def begun(splitbrain: Any, cluster: RayCluster, *words: str) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(
        splitbrain.command(*words, "--ray", cluster.address),
        cwd=splitbrain.folder,
        env=splitbrain.environment(**cluster.environment),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as running:
        try:
            yield running
        finally:
            running.kill()


def until_a_run_is_recorded(splitbrain: Any, name: str, running: subprocess.Popen[str]) -> None:
    deadline = time.monotonic() + WAIT_S
    while not runs(splitbrain.folder, name):
        assert running.poll() is None, running.communicate()
        assert time.monotonic() < deadline, "no run ends"
        time.sleep(0.05)


def test_the_record_is_that_of_one_machine_though_workers_are_lost(splitbrain: Any, cluster: RayCluster) -> None:
    with begun(splitbrain, cluster, *FORGETFUL, "--name", "cluster") as running:
        until(lambda: running.poll() is not None or cluster.processes("batch.pool import serve"))
        lost = cluster.processes("ray::run")[:1] + cluster.processes("batch.pool import serve")[-1:]
        assert len(lost) == 2
        for pid in lost:
            with suppress(ProcessLookupError):  # it ends with the first
                os.kill(pid, signal.SIGKILL)
        printed, messages = running.communicate(timeout=WAIT_S)
    assert running.returncode == 1, printed + messages

    assert splitbrain(*FORGETFUL, "--name", "alone", "--jobs", "2").returncode == 1
    found, expected = runs(splitbrain.folder, "cluster"), runs(splitbrain.folder, "alone")
    folders = [splitbrain.folder / "runs" / run["folder"] for run in found if run["folder"]]
    assert without_times(found) == without_times(expected)
    assert len(folders) >= 1
    assert all((folder / "report.html").exists() for folder in folders)
    assert splitbrain("replay", str(folders[0])).returncode == 1


@pytest.mark.long
def test_an_interruption_ends_the_runs_and_keeps_the_record(splitbrain: Any, cluster: RayCluster) -> None:
    with begun(
        splitbrain, cluster, "campaign", "crdt", "--workload", "set", "--time", "2s", "--budget", "10m"
    ) as running:
        until_a_run_is_recorded(splitbrain, "crdt", running)
        running.send_signal(signal.SIGTERM)  # whose handler Ray replaces
        printed, messages = running.communicate(timeout=WAIT_S)
    assert (running.returncode, "Traceback" in messages) == (130, False), messages
    assert f"{len(runs(splitbrain.folder, 'crdt'))} run" in printed
    until(lambda: not cluster.processes("batch.pool import serve"))


@pytest.mark.long
def test_a_gate_decides_its_claims_there(splitbrain: Any, cluster: RayCluster) -> None:
    (splitbrain.folder / "claims.yaml").write_text(CLAIMS)
    with begun(splitbrain, cluster, "gate", "claims.yaml", "--json") as running:
        printed, messages = running.communicate(timeout=WAIT_S)
    assert running.returncode == 0, printed + messages
    [case] = json.loads(printed)["cases"]
    assert (case["verdict"], case["runs"]) == ("pass", 2)


def there_and_here(splitbrain: Any, cluster: RayCluster, words: Sequence[str], here: Sequence[str] = ()) -> list[Any]:
    """Returns what a command prints with `--json` on the cluster, and on this machine with the words `here`."""
    with begun(splitbrain, cluster, *words, "--json") as running:
        until(lambda: running.poll() is not None or cluster.processes("ray::run"))
        assert running.poll() is None, running.communicate()
        printed, messages = running.communicate(timeout=WAIT_S)
    assert printed, messages
    alone = splitbrain(*(here or words), "--json", "--jobs", "2")
    assert running.returncode == alone.returncode, messages
    return [json.loads(printed), json.loads(alone.stdout)]


def without(document: Any, *names: str) -> Any:
    """Returns a document without the fields of some names, at any depth."""
    if isinstance(document, dict):
        return {name: without(value, *names) for name, value in document.items() if name not in names}
    return [without(item, *names) for item in document] if isinstance(document, list) else document


def test_a_selftest_has_the_same_results(splitbrain: Any, cluster: RayCluster) -> None:
    words = ("selftest", "async-replica", "--bug", "keeps-its-tail", "--clean-seeds", "1")
    there, here = there_and_here(splitbrain, cluster, words)
    assert without(there, "wall_s") == without(here, "wall_s")
    assert (there["verdict"], there["bugs"][0]["found"]) == ("pass", 1) and there["stores"]


def test_a_failure_has_the_same_explanation(splitbrain: Any, cluster: RayCluster) -> None:
    (splitbrain.folder / "plan.yaml").write_text(STALE_READ)
    first, second = (splitbrain.json("run", "--plan", "plan.yaml")["run"] for _ in range(2))
    words = ("explain", "--budget", "1h")
    there, here = there_and_here(splitbrain, cluster, (*words, first), (*words, second))
    assert without(there, "report", "finding") == without(here, "report", "finding")
    assert there["is_complete"] and there["cause"]["rate"]["failed"] and there["continuations"]


@pytest.mark.long
@pytest.mark.parametrize(("command", "field"), [("shrink", "verdict"), ("verify", "old")])
def test_a_failure_is_shrunk_and_verified_alike(splitbrain: Any, cluster: RayCluster, command: str, field: str) -> None:
    (splitbrain.folder / "plan.yaml").write_text(STALE_READ)
    first, second = (splitbrain.json("run", "--plan", "plan.yaml")["run"] for _ in range(2))
    there, here = there_and_here(splitbrain, cluster, (command, first), (command, second))
    assert (there[field], there["exit_code"]) == (here[field], 1)
    assert (splitbrain.folder / first / "failures.json").read_text() == (
        splitbrain.folder / second / "failures.json"
    ).read_text()


def test_a_comparison_has_the_same_figures(splitbrain: Any, cluster: RayCluster) -> None:
    words = ("compare", "multi-leader", "--workload", "register", "--nodes", "2", "--time", "2s", "--seed", "1")
    there, here = there_and_here(splitbrain, cluster, (*words, "--no-extra-runs"))
    assert without(there["targets"], "run") == without(here["targets"], "run")
    [target] = there["targets"].values()
    assert target["runs"] and all((splitbrain.folder / run["run"] / "history.arrow").exists() for run in target["runs"])
    assert (splitbrain.folder / there["report"]).exists()
