"""A node that cannot restart: the run does not wait for it, and a replay without the fault is a valid control.

The other nodes are still waited for, and compared with the time before the fault.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import try_plan
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.failures.reduction import StoredReduction
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.node import RpcError
from splitbrain.harness.plans.experiment import patience_s, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.targets.stores.servers.state_machine import Step, is_read_only
from splitbrain.targets.toy import EVERYTHING, Toy
from tests.harness.explaining import two_bug_store
from tests.quality.verdicts.stores import Store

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


class LosesLastNode(Store):
    """The last node cannot restart."""

    async def start(self) -> None:
        if self.name == self.nodes[-1] and self.disk.read("started") is not None:
            raise ValueError("cannot read its own file")
        self.disk.write("started", b"1")
        await self.disk.sync("started")


class GetsStuck(LosesLastNode):
    """The second node refuses all writes once the last one is gone."""

    def _admit(self, steps: list[Step]) -> None:
        if self.name == self.nodes[1] and self._age_s() > 2 and not is_read_only(steps):
            raise RpcError(11, "stuck")


class FailsOverSlowly(LosesLastNode):
    """Only the leader serves. The first node takes over from the last, and accepts writes only after 20 s."""

    def _admit(self, steps: list[Step]) -> None:
        has_taken_over = self.name == self.nodes[0] and self._age_s() > (4 if is_read_only(steps) else 20)
        if self.name != self.nodes[-1] and not has_taken_over:
            raise RpcError(11, "not the leader")


def group(node: str) -> Toy:
    service = NodeService(f"{__name__}:{node}", packages=())
    return Toy("group", service, [Claim.of("kept", "set-full", workload="set", nemeses=["kill"])], EVERYTHING)


def verdicts_without_n3(folder: Path, node: str, **fields: Any) -> dict[str, Verdict]:
    fields |= {
        "target": {"name": f"{__name__}:group", "node": node},
        "workload": {"name": "set", "keys": 2, "rate": 20},
        "script": [{"at": 2, "lasts": 0.3, "kill": {"targets": ["n3"]}}],
    }
    outcome = execute(resolve(Plan.build(fields | {"nodes": 3, "time": 3, "patience": 30, "seed": 1})), folder)
    return {claim.id: claim.verdict for claim in outcome.claims}


@pytest.mark.parametrize("recovery", [0, 30])
def test_a_group_that_serves_less_than_before_passes_nothing(tmp_path: Path, recovery: int) -> None:
    verdicts = verdicts_without_n3(tmp_path, "GetsStuck", recovery=recovery)
    assert verdicts["no-crash"] is Verdict.FAIL
    assert Verdict.PASS not in verdicts.values()


def test_the_other_nodes_get_the_time_to_fail_over(tmp_path: Path) -> None:
    verdicts = verdicts_without_n3(tmp_path, "FailsOverSlowly")
    assert verdicts == {"kept": Verdict.PASS, "no-crash": Verdict.FAIL}
