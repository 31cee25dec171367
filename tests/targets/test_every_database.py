"""One short simulated run of every real database, with one fault, judged by the target's own claims."""

import asyncio
from inspect import signature
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.targets.protocols import preparing
from tests.support.supervised import needs_supervisor
from tests.targets.installed import NEEDS, SYSTEM_PYTHON
from tests.targets.runs import applied, fault, run_plan

LEADER_CUT_OFF = fault("partition", at=1, lasts=5)
RESTART = fault("kill", at=1, lasts=1)

PLANS: dict[str, dict[str, Any]] = {
    "etcd": {"workload": "register", **LEADER_CUT_OFF},
    "galera": {"workload": "set", "time": 12, **fault("kill", at=1, lasts=1, targets=["n3"])},
    "hashicorp-raft": {"workload": "register", **LEADER_CUT_OFF},
    "kafka": {"workload": "log", "time": 12, **RESTART},
    "mariadb": {"workload": "set", "nodes": 1, **fault("power", at=1, lasts=1)},
    "mongodb": {
        "target": {"name": "mongodb", "write_concern": "majority", "read_concern": "linearizable"},
        "workload": "set",
        "time": 15,
        **RESTART,
    },
    "nats": {"workload": "log", "time": 12, **RESTART},
    "postgresql": {"workload": "append", "nodes": 2, **RESTART},
    "pysyncobj": {"target": {"name": "pysyncobj", "python": SYSTEM_PYTHON}, "workload": "register", **LEADER_CUT_OFF},
    "rabbitmq": {"workload": "queue", "time": 12, **RESTART},
    "redis": {"workload": "register", "time": 12, **fault("kill", at=1, lasts=3)},
    "zookeeper": {"workload": "register", **RESTART},
}


@needs_supervisor
@pytest.mark.parametrize("name", [pytest.param(name, marks=NEEDS[name]) for name in PLANS])
def test_its_claims_hold_under_a_fault(tmp_path: Path, name: str) -> None:
    fields = {"target": name, "nodes": 3, "concurrency": 6, "time": 8, "timeout": 1, "settle": 2, **PLANS[name]}
    outcome = run_plan(tmp_path, **{**fields, "workload": {"name": fields["workload"], "keys": 2, "rate": 20}})
    assert outcome.verdict is Verdict.PASS, (outcome.problem, [claim.why for claim in outcome.claims])
    assert applied(outcome) == {fields["nemeses"][0]["name"]}
    assert outcome.stats["ok"] >= 20


@pytest.mark.parametrize("name", PLANS)
def test_servers_that_never_answer_are_reported(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    async def refuse(node: str, port: int) -> None:
        raise ConnectionRefusedError(f"{node} is down")

    monkeypatch.setattr(preparing, "_WAITING_SHARE", 0)
    target, cluster = plugins.load("targets", name)(), SimpleNamespace(nodes=("n1", "n2"), dial=refuse)
    with pytest.raises(NodeError, match=f"^{name}: the servers did not become ready within 0 s: .*n1"):
        asyncio.run(target.ready(cluster))
    has_fixed_primary = name in ("mariadb", "postgresql")
    assert list(asyncio.run(target.primaries(cluster))) == ["n1"] * has_fixed_primary
    assert target.replica is None or asyncio.run(target.replica(cluster, "n1")) is None


def test_every_bundled_target_with_releases_has_a_plan() -> None:
    factories = {name: plugins.load("targets", name) for name in plugins.names("targets")}
    real = {name for name, make in factories.items() if "version" in signature(make).parameters}
    assert real == set(PLANS) == set(NEEDS)
