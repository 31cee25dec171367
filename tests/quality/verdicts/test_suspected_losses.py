"""An element that vanishes from a set ends the load early, but only the final reads decide the verdict."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import judged_run
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.node import Body
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.run import conclude
from splitbrain.targets.stores.servers.state_machine import is_read_only
from splitbrain.targets.toy import EVERYTHING, Toy
from tests.quality.verdicts.slow_stores import NEVER_S, CatchingUp
from tests.quality.verdicts.stores import _apply, _steps
from tests.support.judging import run_and_judge

TIME_S = 20
_PLAN = {
    "target": "raft",
    "nodes": 1,
    "concurrency": 2,
    "workload": {"name": "set", "keys": 1, "rate": 10},
    "time": TIME_S,
    "seed": 1,
    "expect": ["set-full"],
    "stop_on_violation": True,
}


class Blanking(CatchingUp):
    """After 2.5 s, reads return nothing for `delay_s`."""

    async def start(self) -> None:
        self._is_blank = False
        self.spawn(self._blank())

    async def _blank(self) -> None:
        await asyncio.sleep(2.5)
        self._is_blank = True
        await asyncio.sleep(self.delay_s)
        self._is_blank = False

    async def read(self, body: Body) -> Body:
        return _apply({} if self._is_blank and is_read_only(_steps(body)) else self.values, body)


def blanking(plan: Plan, for_s: float) -> Experiment:
    service = NodeService(f"{__name__}:Blanking", packages=(), options={"delay_s": for_s})
    return replace(resolve(plan), target=Toy("blanking", service, (), EVERYTHING))


def load_s(history: History | None) -> int:
    assert history
    return round(phase_marks(history)["heal"].time / 1e9)


@pytest.mark.parametrize(
    ("for_s", "verdict", "stops"),
    [(NEVER_S, Verdict.FAIL, True), (8, Verdict.INCONCLUSIVE, True), (3, Verdict.PASS, False)],
)
def test_a_run_stops_once_an_element_stays_away(tmp_path: Path, for_s: float, verdict: Verdict, stops: bool) -> None:
    outcome = execute(blanking(Plan.build(_PLAN), for_s), tmp_path, with_replay=False)
    assert outcome.verdict is verdict, outcome.result.why
    assert load_s(outcome.history) in (range(7, 12) if stops else [TIME_S])
    assert conclude(outcome.experiment, outcome.folder).verdict is verdict


@pytest.mark.system
def test_a_gate_repeats_a_run_that_it_stopped_in_vain(tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.setattr(judged_run, "resolve", lambda plan: blanking(plan, 8))
    run = run_and_judge(Plan.build(_PLAN), ["set-full"], tmp_path, judged_run.Keep.ALL)
    assert [claim.verdict for claim in run.judged] == [Verdict.PASS]
    assert list(tmp_path.glob("*/*")) == [Path(run.folder)]
    assert load_s(History.read(RunFolder(Path(run.folder)).history)) == TIME_S


def test_a_claim_of_no_lost_writes_stops_a_set_too(tmp_path: Path) -> None:
    outcome = execute(blanking(Plan.build(_PLAN | {"expect": ["lost-writes"]}), NEVER_S), tmp_path, with_replay=False)
    assert outcome.verdict is Verdict.FAIL
    assert load_s(outcome.history) < TIME_S
