"""A node that cannot restart: the run does not wait for it, and a replay without the fault is a valid control."""

from __future__ import annotations

from pathlib import Path

import pytest

from splitbrain.harness.batch.attempts import try_plan
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.failures.reduction import StoredReduction
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.plans.experiment import patience_s, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.targets.toy import EVERYTHING, Toy
from tests.harness.explaining import two_bug_store

pytestmark = pytest.mark.system


class StartsOnce(two_bug_store.Server):
    async def start(self) -> None:
        if self.disk.read("values") is not None:
            raise ValueError("cannot read its own file")
        await super().start()


def make() -> Toy:
    service = NodeService(f"{__name__}:StartsOnce", packages=(), options={"bugs": []})
    return Toy("starts-once", service, [Claim.of("kept", "set-full", workload="set", nemeses=["kill"])], EVERYTHING)


def killed(folder: Path, expect: list[str]) -> Outcome:
    fields = {
        "target": f"{__name__}:make",
        "workload": {"name": "set", "keys": 2, "rate": 20},
        "script": [{"at": 1, "lasts": 0.3, "kill": {"targets": ["n1"]}}],
        "expect": expect,
    }
    return execute(
        resolve(Plan.build(fields | {"nodes": 1, "concurrency": 2, "time": 3, "recovery": 90, "seed": 1})), folder
    )


@pytest.mark.parametrize("expect", [[], ["no-crash"]])
def test_a_run_does_not_wait_for_a_node_that_nothing_will_start(tmp_path: Path, expect: list[str]) -> None:
    outcome = killed(tmp_path, expect)
    assert [anomaly.type for claim in outcome.claims for anomaly in claim.anomalies] == ["failed-restart"]
    assert outcome.history
    marks = phase_marks(outcome.history)
    assert (marks["end"].time - marks["heal"].time) / 1e9 < patience_s(outcome.experiment) / 2


def test_a_replay_without_an_exit_shows_that_the_crash_is_absent(tmp_path: Path) -> None:
    folder = killed(tmp_path, []).folder
    failure = KnownFailure.of(folder, None, "explain")
    assert try_plan(StoredReduction(folder, failure).smallest.with_first_faults(0), failure).shows_absence
