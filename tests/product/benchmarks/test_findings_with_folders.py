"""The findings that have a folder in bugs/findings show in their plans, and without the simulator."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import load
from splitbrain.harness.running import run as launcher
from splitbrain.harness.selftest import published
from tests.support.supervised import needs_supervisor
from tests.support.tiers import needs

pytestmark = [pytest.mark.network, needs_supervisor]

INSTALL = {
    "litestream": "micromamba create -qy --prefix $PWD/usr --override-channels --channel conda-forge litestream=0.5.10",
    "tarantool": "apt-get download tarantool=2.6.0-* && dpkg --extract tarantool_*.deb .",
}
"""Shell commands that put the affected release into `usr/bin` of the current directory."""

PRINTED = {
    "litestream": [
        "syncs between the last rename in the replica and its confirmation: 0",
        "restored from the unchanged replica: 3 of 3 confirmed rows",
        "restored from what a power loss can leave: 2 of 3 confirmed rows",
    ],
    "tarantool": [
        "killed with a waiting write: the restarted master dies of a segmentation fault in fiber_wakeup, "
        "called by txn_limbo_ack",
        "killed without one: the restarted master commits a write",
    ],
}


@pytest.mark.parametrize(
    ("name", "shows_as"),
    [
        pytest.param("litestream", {"lost-write", "stale-read"}, marks=needs("micromamba", "strace"), id="litestream"),
        pytest.param("tarantool", {"failed-restart"}, marks=needs("apt-get"), id="tarantool"),
    ],
)
def test_a_finding_shows_with_and_without_the_simulator(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, shows_as: set[str]
) -> None:
    folder = published.FINDINGS.parent / name
    subprocess.run(["sh", "-c", INSTALL[name]], cwd=tmp_path, check=True)
    monkeypatch.setenv("PATH", str(tmp_path / "usr/bin"), prepend=os.pathsep)

    experiment = launcher.prepare(resolve(load(folder / "plan.yaml")), tmp_path / "runs")
    outcome = execute(experiment, tmp_path / "runs", with_replay=False)
    assert shows_as & {found.type for claim in outcome.claims for found in claim.anomalies}

    done = subprocess.run([sys.executable, folder / "reproduce.py"], stdout=subprocess.PIPE, text=True)
    assert (done.returncode, done.stdout.splitlines()) == (1, PRINTED[name])
