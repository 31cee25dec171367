"""The default campaign finds the known defects of two released applications, including the time to learn them."""

from __future__ import annotations

import json
import resource
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.api.project import EXAMPLE
from tests.supervised import needs_supervisor
from tests.tiers import needs

pytestmark = [pytest.mark.slow, pytest.mark.network, pytest.mark.timeout(3600), needs_supervisor, needs("psql")]

CPU_S_MAX = 300


def installed(name: str, folder: Path) -> None:
    """Copies an example. Uses the release that its `install.sh` has installed there, or else installs it now."""
    for file in (f"{name}.yaml", "install.sh"):
        shutil.copy(EXAMPLE / name / file, folder)
    if (EXAMPLE / name / "env").exists():
        (folder / "env").symlink_to((EXAMPLE / name / "env").resolve())
    elif name == "gitea" and not shutil.which("micromamba"):
        pytest.skip("installing Gitea needs micromamba")
    else:
        subprocess.run([folder / "install.sh"], check=True, timeout=1200)


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


@pytest.mark.parametrize(
    ("name", "budget", "anomalies"),
    [("kinto", "100s", {"lost-update", "revived-item"}), ("gitea", "100s", {"lost-update"})],
)
def test_the_default_campaign_finds_the_defects(tmp_path: Path, name: str, budget: str, anomalies: set[str]) -> None:
    installed(name, tmp_path)
    before_s = children_cpu_s()
    words = ["campaign", f"{name}.yaml", "--cpu-budget", budget, "--jobs", "1", "--json"]
    done = subprocess.run(
        [sys.executable, "-m", "splitbrain", *words], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    cpu_s = children_cpu_s() - before_s
    assert done.returncode == 1, done.stderr
    assert {failure["anomaly"] for failure in json.loads(done.stdout)["failures"]} >= anomalies
    assert cpu_s < CPU_S_MAX
