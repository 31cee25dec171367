"""The time that a simulated program gets to start when syncs are slow."""

from __future__ import annotations

from pathlib import Path

from splitbrain.harness.running.planning import target_files
from splitbrain.harness.running.planning.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run import attempt
from splitbrain.harness.running.run_directory import RunFolder
from tests.supervised import needs_supervisor

TARGET = "command: [sleep, '1000']\nport: 80\nclient: {command: [cat], workloads: [register]}\nclaims: [linearizable]\n"


@needs_supervisor
def test_the_limit_grows_with_the_duration_of_a_sync(tmp_path: Path) -> None:
    (tmp_path / "mute.yaml").write_text(TARGET)

    def problem(sync_ms: int) -> str:
        target = target_files.expanded({"name": str(tmp_path / "mute.yaml")}, tmp_path)
        plan = Plan.build({"target": target, "nodes": 1, "cluster": {"name": "sim", "sync_ms_max": sync_ms}})
        return attempt(resolve(plan), RunFolder.create(tmp_path, "mute", sync_ms)).problem or ""

    assert "after 30 s" in problem(1)
    assert "after 45 s" in problem(15)
