"""Target files that describe no load."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.experiment import resolve
from tests.supervised import needs_supervisor
from tests.targets.test_own_commands import plan_of, run


@needs_supervisor
@pytest.mark.system
def test_a_server_without_the_default_api_ends_the_load_early(tmp_path: Path) -> None:
    target = {"command": [sys.executable, "-S", "-m", "http.server", "{port}"], "count": 2}
    outcome = run(tmp_path, target, {}, workload={"name": "read-write", "mix": {"write": 1}, "rate": 1}, time=60)
    assert outcome.verdict is Verdict.INCONCLUSIVE
    assert outcome.claims[0].why.startswith("the file has no `client` and no `test`")
    assert outcome.history and phases(outcome.history)["heal"].time < 10e9
    requests = [op.node for op, _ in outcome.history.pairs() if op.process >= 0]
    assert len(requests) == 3 and set(requests) == {"n1", "n2"}


def test_final_commands_alone_are_a_workload_on_request(tmp_path: Path) -> None:
    target = {"command": "sleep 1000", "count": 1, "test": [{"command": "true", "when": "final"}]}
    asked = resolve(plan_of(tmp_path, target, {}, workload="commands"))
    assert [claim.id for claim in asked.claims] == ["exit-codes"]
    usual = resolve(plan_of(tmp_path, target, {}))
    assert {claim.workload for claim in usual.target.claims} == {"read-write"}
