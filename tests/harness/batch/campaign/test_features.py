"""What a campaign notes of a run: the same for equal runs, and more where more happened."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from splitbrain._compat.campaign.guided.features import Features
from splitbrain.harness.batch._judged_runs.judged_run import Keep, run_and_judge
from splitbrain.harness.batch.campaign._recording.observations import Observations
from splitbrain.harness.running.planning.plan import Plan

FIELDS = {"target": "raft", "workload": "register", "time": 3, "settle": 1, "seed": 5, "nodes": 3}
KILLED = {"nemeses": ["kill"], "fault_times": {"kill-1": {"at": 1, "lasts": 0.5}}}


def seen(place: Path, **fields: Any) -> Observations:
    run = run_and_judge(Plan.build({**FIELDS, **fields}), [], place, Keep.FAILURES, Features)
    assert isinstance(run.seen, Observations)
    return run.seen


def test_equal_runs_have_equal_features_and_a_killed_leader_adds_some(tmp_path: Path) -> None:
    calm, killed = seen(tmp_path), seen(tmp_path, **KILLED)
    assert seen(tmp_path, **KILLED) == killed
    assert (calm.faults, killed.faults) == ((), (("kill-1", 1000, 500),))
    assert len(set(killed.features) - set(calm.features)) >= 5
    assert any(1500 <= moment <= 1502 for moment in killed.moments), "when the node came back"
    assert any(1000 < moment < 1500 for moment in killed.moments), "when another was elected"


def test_a_run_is_the_same_whether_or_not_it_is_observed(tmp_path: Path) -> None:
    plan = Plan.build({**FIELDS, **KILLED})
    histories = []
    for place, observe in ((tmp_path / "blind", None), (tmp_path / "observed", Features)):
        run = run_and_judge(plan, [], place, Keep.ALL, observe)
        histories.append((Path(run.folder) / "history.arrow").read_bytes())
    assert histories[0] == histories[1]
