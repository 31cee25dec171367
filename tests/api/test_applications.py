"""The default campaign finds the known defects of two released applications, including the time to learn them."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from splitbrain.harness.contracts._cost import process_cpu_s
from splitbrain.harness.running._launch import run as launcher
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan
from tests.api.project import EXAMPLE
from tests.supervised import needs_supervisor
from tests.tiers import needs

pytestmark = [pytest.mark.network, pytest.mark.timeout(3600), needs_supervisor, needs("psql")]

CPU_S_MAX = 300
"""The CPU time for learning and the campaign together."""

SKIPPED = {"gitea": ["/admin", "/user", "/repos", "/actions", "/hooks"]}
"""Learning all of Gitea exceeds that time. This leaves its organizations, with their teams and labels."""


def installed(name: str, folder: Path) -> None:
    """Copies an example. Uses the release that its `install.sh` has installed there, or else installs it now."""
    for file in (f"{name}.yaml", "install.sh"):
        shutil.copy(EXAMPLE / name / file, folder)
    target = yaml.safe_load((folder / f"{name}.yaml").read_text())
    target["api"]["skip"] = [*target["api"].get("skip", []), *SKIPPED.get(name, [])]
    (folder / f"{name}.yaml").write_text(yaml.safe_dump(target, sort_keys=False))
    if (EXAMPLE / name / "env").exists():
        (folder / "env").symlink_to((EXAMPLE / name / "env").resolve())
    elif name == "gitea" and not shutil.which("micromamba"):
        pytest.skip("installing Gitea needs micromamba")
    else:
        subprocess.run([folder / "install.sh"], check=True, timeout=1200)


def learn(file: Path) -> float:
    """Learns the API of a target file, and returns the CPU time that this took."""
    before_s = process_cpu_s()
    launcher.prepare(resolve(Plan.build({"target": str(file)})), file.parent / "runs")
    return process_cpu_s() - before_s


@pytest.mark.parametrize(
    ("name", "budget_s", "anomalies"),
    [("kinto", 100, {"lost-update", "revived-item"}), ("gitea", 60, {"lost-update"})],
)
def test_the_default_campaign_finds_the_defects(tmp_path: Path, name: str, budget_s: int, anomalies: set[str]) -> None:
    installed(name, tmp_path)
    left_s = CPU_S_MAX - learn(tmp_path / f"{name}.yaml")
    assert left_s > 0, "learning has used up the time"
    words = ["campaign", f"{name}.yaml", "--cpu-budget", f"{min(budget_s, left_s):.0f}s", "--jobs", "1", "--json"]
    done = subprocess.run(
        [sys.executable, "-m", "splitbrain", *words], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 1, done.stderr
    assert {failure["anomaly"] for failure in json.loads(done.stdout)["failures"]} >= anomalies
