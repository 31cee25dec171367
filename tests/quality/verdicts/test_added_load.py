"""When a run adds operations to the load of its plan."""

from typing import Any

import pytest

from splitbrain.harness.generators import sleep
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.recovery.probes import Probes, UnreadNodes, after_opening


def experiment(**fields: Any) -> Experiment:
    return resolve(Plan.build({"target": "raft", "seed": 1} | fields))


@pytest.mark.parametrize(("time_s", "goes_on"), [(1, True), (100, False)])
def test_without_faults_only_a_short_load_may_go_on(time_s: float, goes_on: bool) -> None:
    calm = experiment(workload={"name": "register", "rate": 100}, time=time_s, expect=["linearizable"])
    assert bool(Probes(calm, None, None, None).after_heal()) is goes_on


@pytest.mark.parametrize("before_faults", [True, False])
def test_one_claim_about_the_time_before_the_faults_gets_its_opening(before_faults: bool) -> None:
    claims = [{"set-full": {"before_faults": before_faults}}, "works-again"]
    own_load = sleep(1)
    opened = after_opening(experiment(workload="set", nemeses=["kill"], expect=claims), own_load)
    assert (opened is not own_load) is before_faults


def test_a_claim_of_convergence_reads_the_nodes_without_a_client() -> None:
    converging = experiment(workload="set", nodes=3, concurrency=2, expect=["converges"])
    assert list(UnreadNodes(converging, None, None).nodes) == ["n3"]
