"""The findings in benchmarks/systems/findings show in their plans, and without the simulator as `output.txt` says."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import load
from splitbrain.harness.running import run as launcher
from tests.support.supervised import needs_supervisor
from tests.support.tiers import needs, unavailable

pytestmark = [pytest.mark.network, pytest.mark.timeout(1800), needs_supervisor]

SYSTEMS = Path("benchmarks/systems")
ROOT = Path(__file__).parents[3]

ON_LOOP_DEVICE = [needs("mkfs.ext4"), pytest.mark.privileged]

FINDINGS = [
    pytest.param("asynq", {"lost"}, marks=[needs("go", "redis-server")], id="asynq"),
    pytest.param("beanstalkd", {"lost"}, marks=[needs("apt-get", "strace")], id="beanstalkd"),
    pytest.param("consul", {"failed-restart"}, marks=[needs("micromamba"), *ON_LOOP_DEVICE], id="consul"),
    pytest.param("dirsrv", {"failed-restart"}, marks=[needs("apt-get"), *ON_LOOP_DEVICE], id="dirsrv"),
    pytest.param("dramatiq", {"lost"}, marks=[needs("redis-server")], id="dramatiq"),
    pytest.param("duckdb", {"failed-restart"}, marks=[needs("strace")], id="duckdb"),
    pytest.param("garage", {"no-service"}, marks=[needs("micromamba")], id="garage"),
    pytest.param("knot", {"no-service"}, marks=[needs("apt-get", "strace", "unshare")], id="knot"),
    pytest.param("litestream", {"lost-write", "stale-read"}, marks=[needs("micromamba", "strace")], id="litestream"),
    pytest.param("miniflux", {"lost-update"}, marks=[needs("go", "psql", "curl")], id="miniflux"),
    pytest.param("mnesia", {"stale-read"}, marks=[needs("micromamba", "unshare")], id="mnesia"),
    pytest.param("mosquitto", {"lost-write"}, marks=[needs("micromamba", "strace")], id="mosquitto"),
    pytest.param("nomad", {"failed-restart"}, marks=[needs("micromamba"), *ON_LOOP_DEVICE], id="nomad"),
    pytest.param("nutsdb", {"failed-restart"}, marks=[needs("go", "strace")], id="nutsdb"),
    pytest.param("openldap", {"lost"}, marks=[needs("apt-get")], id="openldap"),
    pytest.param("pogreb", {"stale-read"}, marks=[needs("go")], id="pogreb"),
    pytest.param("procrastinate", {"lost"}, marks=[needs("psql")], id="procrastinate"),
    pytest.param("tarantool", {"failed-restart"}, marks=[needs("apt-get")], id="tarantool"),
    pytest.param("zodb", {"stale-read"}, marks=[needs("strace")], id="zodb"),
]


@pytest.mark.parametrize(("name", "shows_as"), FINDINGS)
def test_a_finding_shows_with_and_without_the_simulator(tmp_path: Path, name: str, shows_as: set[str]) -> None:
    if name in ("consul", "dirsrv", "nomad") and os.geteuid() != 0:
        unavailable("mounting a loop device needs root")
    shutil.copytree(ROOT / SYSTEMS, tmp_path / SYSTEMS, ignore=shutil.ignore_patterns("env", "*.learned.yaml"))
    folder = tmp_path / SYSTEMS / "findings" / name
    subprocess.run([folder / "install.sh"], check=True)

    experiment = launcher.prepare(resolve(load(folder / "plan.yaml")), tmp_path / "runs")
    outcome = execute(experiment, tmp_path / "runs", with_replay=False)
    assert shows_as & {anomaly.type for claim in outcome.claims for anomaly in claim.anomalies}

    command = [sys.executable, "-m", f"benchmarks.systems.findings.{name}.reproduce"]
    assert subprocess.check_output(command, cwd=tmp_path, text=True) == (folder / "output.txt").read_text()
