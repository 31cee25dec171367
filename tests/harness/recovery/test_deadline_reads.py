"""Claims with a time limit are observed at their deadline, whatever the plan's `settle` is."""

from pathlib import Path
from typing import Any

import pytest

import splitbrain
from splitbrain.harness.basics.verdict import Verdict


def verdicts(runs: Path, target: Any, family: str, **fields: Any) -> set[Verdict]:
    """Runs three nodes with a fault that lasts until the load ends."""
    fault = {"name": "kill", "targets": "all"} if family == "kill" else {"name": "partition", "grudges": "one"}
    times = {f"{family}-1": {"at": fields["time"] - 2, "lasts": "10s"}}
    outcome = splitbrain.run(target, runs=runs, nodes=3, nemeses=[fault], fault_times=times, seed=1, **fields)
    return {claim.verdict for claim in outcome.claims}


@pytest.mark.system
@pytest.mark.parametrize(("gossip_ms", "verdict"), [(100, Verdict.PASS), (6000, Verdict.FAIL)])
def test_replicas_are_read_at_the_deadline(tmp_path: Path, gossip_ms: int, verdict: Verdict) -> None:
    expect = [{"converges": {"within": "1s"}}, {"catches_up": {"within": "1s"}}]
    target, workload = {"name": "crdt", "gossip_ms": gossip_ms}, {"name": "set", "rate": 20, "keys": 2}
    assert verdicts(tmp_path, target, "partition", workload=workload, time=3, settle=15, expect=expect) == {verdict}


@pytest.mark.system
@pytest.mark.parametrize("gossip_ms", [100, 1500])
def test_writes_after_the_heal_neither_violate_nor_extend_the_deadline(tmp_path: Path, gossip_ms: int) -> None:
    target, workload = {"name": "crdt", "gossip_ms": gossip_ms}, {"name": "set", "rate": 20, "keys": 2}
    fields = {"time": 3, "settle": 15, "recovery_check": "busy", "expect": [{"converges": {"within": "1s"}}]}
    assert verdicts(tmp_path, target, "partition", workload=workload, **fields) == {Verdict.INCONCLUSIVE}


@pytest.mark.system
@pytest.mark.parametrize(("within", "verdict"), [("1s", Verdict.FAIL), ("8s", Verdict.PASS)])
def test_the_last_heal_is_measured(tmp_path: Path, within: str, verdict: Verdict) -> None:
    target, workload = {"name": "raft", "election_ms": 2000}, {"name": "register", "rate": 10, "keys": 2}
    expect = [{"recovers": {"within": within}}]
    assert verdicts(tmp_path, target, "kill", workload=workload, time=8, settle=10, expect=expect) == {verdict}
