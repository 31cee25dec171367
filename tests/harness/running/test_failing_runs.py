"""A failing run of every workload on every engine is explained without a failure of its own."""

import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.clusters.programs.maelstrom import SimulatedLines
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.generators import clients
from splitbrain.harness.generators.simulation import simulate
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.native import Recorder
from splitbrain.harness.plans import maelstrom
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.replay.supervisor_logs import Attribution
from splitbrain.harness.terminal import run_screen
from splitbrain.harness.verdicts.judge import violations
from splitbrain.harness.verdicts.witness import witness
from tests.support.tiers import unavailable

LONER = Path(__file__).parents[2] / "targets" / "maelstrom_nodes" / "loner.py"

VIOLATED = {
    "append": "serializable",
    "bank": "bank",
    "broadcast": "set-full",
    "cart": "cart",
    "catalog": "stale_reads",
    "chat": "no_lost_message",
    "checkout": "no_oversell",
    "counter": "counter-bounds",
    "dns": "stale_reads",
    "lock": "linearizable",
    "log": "log",
    "long-fork": "long-fork",
    "orders": "exactly_once",
    "queue": "total-queue",
    "read-write": "linearizable",
    "register": "linearizable",
    "set": "set-final",
    "shop": "no_lost_order",
    "siblings": "converges",
    "timeline": "no_lost_post",
    "txn": "strict-serializable",
    "unique-ids": "unique-ids",
}
"""What a bundled store without coordination violates in each workload."""

WITHOUT_A_BUNDLED_STORE = {"echo", "exclusive-inserts", "fenced-lock", "replica-reads", "stream", "watch"}

WITH_REQUESTS = [name for name in plugins.names("workloads") if name not in ("idle", "commands", "scenario", "api")]


def store_plan(workload: str, **fields: Any) -> Plan:
    return Plan.build(
        {
            "target": "dynamo" if workload == "siblings" else "multi-leader",
            "workload": {"name": workload, "rate": 60},
            "nodes": 3,
            "time": 4 if workload == "lock" else 1.5,
            "settle": 0,
            "patience": 0,  # some of these violations are only lag, for which a run would wait
            "seed": 1,
            "nemeses": [{"name": "partition", "interval": 0.5}],
            "expect": [VIOLATED[workload]],
            **fields,
        }
    )


def maelstrom_plan(workload: str, cluster: str) -> Plan:
    options = maelstrom.Options(workload, str(LONER), [workload], node_count=2, time_limit=1, rate=60)
    return maelstrom.plan_of(options, cluster, 1).model_copy(update={"settle": 0.0, "patience": 0.0})


def require_simulator() -> None:
    if why := SimulatedLines.probe()["available"]:
        unavailable(why)


@pytest.fixture
def explained(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    capsys: pytest.CaptureFixture[str],
) -> Any:
    monkeypatch.setattr("splitbrain.harness.explaining.runs.REPEATING_S_MIN", 3600.0)  # a busy machine must not matter

    def check(plan: Plan) -> None:
        outcome = execute(resolve(plan), tmp_path)
        assert (outcome.verdict, outcome.problem) == (Verdict.FAIL, None), [claim.why for claim in outcome.claims]
        assert outcome.history is not None
        assert all(witness(outcome.history, anomaly) for _, anomaly in violations(outcome.claims) if anomaly.ops)
        run_screen.outcome(outcome)
        printed = capsys.readouterr()
        assert "fail" in printed.out and "internal error" not in printed.out + printed.err + caplog.text
        assert "no message diagram" not in caplog.text
        assert outcome.folder.report.is_file()
        if plan.cluster.name == "sim" and any(anomaly.ops for _, anomaly in violations(outcome.claims)):
            first = json.loads(outcome.folder.messages.read_text().partition("\n")[0])
            assert not first.get("why")

    return check


def test_no_workload_is_left_out() -> None:
    assert {*VIOLATED, *WITHOUT_A_BUNDLED_STORE} == set(WITH_REQUESTS)


@pytest.mark.system
@pytest.mark.parametrize("workload", VIOLATED)
def test_python_objects(workload: str, explained: Any) -> None:
    explained(store_plan(workload))


@pytest.mark.long
@pytest.mark.parametrize("workload", VIOLATED)
def test_supervised_programs(workload: str, explained: Any) -> None:
    require_simulator()
    explained(store_plan(workload, cluster={"name": "sim", "programs": True}, time=4))


@pytest.mark.long
@pytest.mark.parametrize("workload", maelstrom.WORKLOADS)
def test_maelstrom_in_the_simulator(workload: str, explained: Any) -> None:
    require_simulator()
    explained(maelstrom_plan(workload, "sim"))


@pytest.mark.system
@pytest.mark.parametrize("workload", maelstrom.WORKLOADS)
def test_maelstrom_in_real_time(workload: str, explained: Any) -> None:
    explained(maelstrom_plan(workload, "local"))


@pytest.mark.parametrize("workload", WITH_REQUESTS)
def test_every_operation_can_be_matched_to_messages(workload: str) -> None:
    """Also those of the workloads that only real databases serve."""
    generator = plugins.load("workloads", workload)(concurrency=3).generator()
    events = simulate(clients(generator), complete=lambda op: op._replace(type=Type.FAIL, time=op.time + 1), events=200)
    calls = Attribution(History(Recorder().history()), 0, lambda topic: topic)
    assert events and all(isinstance(calls._topic(op).keys, frozenset) for op in events)
