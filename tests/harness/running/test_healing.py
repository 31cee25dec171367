"""The network is healed first, and a run whose heal failed is never a pass."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from datetime import date
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.cli import compare
from splitbrain.harness.compare import runs
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.gate import claims_file
from splitbrain.harness.gate.baseline import Accepted
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.history.faults import Evidence, Fault, Status, nemesis_ops
from splitbrain.harness.history.operation import Type
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import conclude
from splitbrain.nemeses.kill import Kill
from splitbrain.nemeses.partition import Partition
from splitbrain.nemeses.victims import resolve as resolve_victims
from tests.support.judging import run_and_judge

Heal = Callable[[], Awaitable[Mapping[str, Evidence]]]


def plan(kill_lasts: float = 0.3, **fields: Any) -> Plan:
    """n1 is killed, and then cut off until the load ends."""
    return Plan.build(
        {
            "target": "crdt",
            "workload": {"name": "set", "rate": 60, "keys": 1},
            "nodes": 3,
            "nemeses": [{"name": "kill", "targets": ["n1"]}, {"name": "partition", "targets": ["n2"]}],
            "fault_times": {"kill-1": {"at": 0.1, "lasts": kill_lasts}, "partition-1": {"at": 0.2, "lasts": 100}},
            "time": 1,
            "settle": 2,
            "expect": ["converges"],
            "seed": 1,
            **fields,
        }
    )


def intercept(monkeypatch: pytest.MonkeyPatch, nemesis: Any, instead: Callable[[Heal, Any], Awaitable[Any]]) -> None:
    """Replaces the nemesis's `heal` by `instead(the real heal, the cluster)`."""
    real = nemesis.heal

    async def heal(self: Any, cluster: Cluster, fault: Fault) -> Any:
        return await instead(lambda: real(self, cluster, fault), cluster)

    monkeypatch.setattr(nemesis, "heal", heal)


def fail_once(monkeypatch: pytest.MonkeyPatch, nemesis: Any) -> None:
    failures = [NodeError("n1 did not open its port")]

    async def instead(heal: Heal, _: Any) -> Any:
        if failures:
            raise failures.pop()
        return await heal()

    intercept(monkeypatch, nemesis, instead)


def stops(outcome: Outcome) -> list[tuple[str, bool]]:
    """The events of heals: their `f`, and whether each is the invocation."""
    assert outcome.history is not None
    return [(op.f, op.type is Type.INVOKE) for op in nemesis_ops(outcome.history) if op.f.startswith("stop-")]


@pytest.mark.system
def test_the_partition_is_healed_before_the_node_is_started(tmp_path: Path) -> None:
    outcome = execute(resolve(plan(kill_lasts=100)), tmp_path)
    assert stops(outcome) == [(f, invoked) for f in ("stop-partition", "stop-kill") for invoked in (True, False)]
    assert outcome.verdict is Verdict.PASS


@pytest.mark.system
def test_a_restart_that_waits_for_the_network_does_not_delay_its_healing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def once_connected(heal: Heal, cluster: Any) -> Any:
        for _ in range(300):
            if not cluster.network._cut:
                return await heal()
            await asyncio.sleep(0.1)
        raise NodeError("n1 did not open its port")

    intercept(monkeypatch, Kill, once_connected)
    outcome = execute(resolve(plan()), tmp_path)
    assert outcome.verdict is Verdict.PASS, outcome.problem
    assert all(fault["healed_at_ns"] < 3e9 for fault in outcome.faults)


@pytest.mark.system
@pytest.mark.parametrize("nemesis", [Kill, Partition])
def test_a_failed_heal_is_an_error_also_when_checked_again_or_compared(
    nemesis: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail_once(monkeypatch, nemesis)
    outcome = execute(resolve(plan()), tmp_path)
    assert outcome.verdict is Verdict.ERROR
    assert outcome.problem == f"{nemesis.family}-1 could not be healed: NodeError: n1 did not open its port"
    assert compare.measurement_verdict(runs.json_columns(outcome)) is Verdict.ERROR
    assert conclude(outcome.experiment, outcome.folder).problem == outcome.problem
    outcome.folder.verdict.unlink()  # the history alone shows it, as for runs of earlier releases
    assert conclude(outcome.experiment, outcome.folder).problem == outcome.problem


SILENT = "{node} does not answer on port 80"


def fail_first_restart(monkeypatch: pytest.MonkeyPatch, error: str | None) -> None:
    """Without an error of the node, the whole heal times out."""
    real, failing = Kill.heal, {"kill-1"}

    async def heal(self: Kill, cluster: Cluster, fault: Fault) -> Any:
        if fault.id in failing:
            failing.clear()
            await asyncio.sleep(0.1 if error else 200)
            raise NodeError(str(error).format(node=resolve_victims(fault.draw, cluster.nodes)[0]))
        return await real(self, cluster, fault)

    monkeypatch.setattr(Kill, "heal", heal)


def kills(when: str, **fields: Any) -> Plan:
    return plan(nemeses=[{"name": "kill", "when": when, "interval": 0.3}], fault_times={}, **fields)


@pytest.mark.system
@pytest.mark.parametrize(
    ("error", "when", "verdict"),
    [
        (SILENT, "rotation", Verdict.INCONCLUSIVE),
        ("{node} does not respond on port 80", "rotation", Verdict.INCONCLUSIVE),
        ("node {node} did not start: it did not finish starting within 30 s", "rotation", Verdict.INCONCLUSIVE),
        ("{node} did not answer the message 'init' within 10 s", "rotation", Verdict.INCONCLUSIVE),
        (None, "rotation", Verdict.INCONCLUSIVE),
        (SILENT, "scheduled", Verdict.ERROR),
        (None, "scheduled", Verdict.ERROR),
        ("{node} crashed at start", "rotation", Verdict.ERROR),
        ("node {node} did not start: KeyError", "rotation", Verdict.ERROR),
    ],
)
def test_a_restart_that_waits_for_a_stopped_peer_is_neither_an_error_nor_a_pass(
    error: str | None, when: str, verdict: Verdict, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A rotation keeps a peer down during each restart."""
    fail_first_restart(monkeypatch, error)
    outcome = execute(resolve(kills(when)), tmp_path)
    assert outcome.verdict is conclude(outcome.experiment, outcome.folder).verdict is verdict, outcome.problem
    is_explained = any(note.endswith("which kill-2 kept down") for note in outcome.notes)
    assert is_explained == (verdict is Verdict.INCONCLUSIVE)


@pytest.mark.system
def test_a_restart_that_waited_is_no_pass_under_a_baseline(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fail_first_restart(monkeypatch, SILENT)
    stale_reads = kills("rotation", target="async-replica", workload="register", time=6)
    [judged] = run_and_judge(stale_reads, ["linearizable"], tmp_path, Keep.NONE).judged
    accepted = judged.without_violations()
    assert (judged.verdict, accepted.verdict) == (Verdict.FAIL, Verdict.INCONCLUSIVE)
    assert accepted.why.endswith("which kill-2 kept down")


@pytest.mark.system
def test_a_restart_that_waited_confirms_no_model(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fail_first_restart(monkeypatch, SILENT)
    column = runs.json_columns(execute(resolve(kills("rotation", time=6)), tmp_path))
    assert column["strongest_model"] is None
    assert str(column["undecided"]).endswith("which kill-2 kept down")


@pytest.mark.system
def test_a_failing_disk_excuses_a_restart_also_while_a_peer_is_down(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail_first_restart(monkeypatch, SILENT)
    script = [
        {"at": 0.1, "lasts": 0.3, "kill": {"targets": ["n1"]}},
        {"at": 0.2, "lasts": 0.6, "power": {"targets": ["n2"]}},
        {"at": 0.3, "lasts": 0.4, "disk": {"kinds": "full", "targets": ["n1"]}},
    ]
    outcome = execute(resolve(plan(nemeses=[], fault_times={}, script=script, time=3)), tmp_path)
    assert outcome.verdict is Verdict.PASS, outcome.result


@pytest.mark.system
def test_gates_and_campaigns_get_the_failure_and_keep_the_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    fail_once(monkeypatch, Kill)
    run = run_and_judge(plan(), ["converges"], tmp_path, Keep.FAILURES)
    assert "kill-1 could not be healed" in run.problem and run.folder


def test_a_violation_in_the_baseline_does_not_hide_a_failed_heal(tmp_path: Path) -> None:
    file = tmp_path / "claims.yaml"
    file.write_text("claims: [{id: set, target: crdt, workload: set, expect: converges, seeds: 1}]")
    [case] = claims_file.load(file)
    known = Accepted(case.name, "converges", "known")
    standing = CaseStatus(case, [known], date(2026, 1, 1))
    judged = Judged("converges", False, Verdict.FAIL, "diverged")
    standing.note(JudgedRun(0, (judged,), "kill-1 could not be healed", "", 1, 1, 1), judged)
    assert standing.known and standing.verdict is Verdict.ERROR


@pytest.mark.system
def test_a_heal_that_a_node_does_not_confirm_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def unconfirmed(heal: Heal, _: Any) -> Any:
        return {**await heal(), "n3": Evidence(Status.INDETERMINATE, why="its agent did not answer")}

    intercept(monkeypatch, Partition, unconfirmed)
    outcome = execute(resolve(plan()), tmp_path)
    assert outcome.problem == "partition-1 is not known to be healed on n3: its agent did not answer"


@pytest.mark.system
@pytest.mark.parametrize(("watchdog", "problem"), [(False, "it crashed right after kill-1 was healed"), (True, None)])
def test_a_node_that_crashes_after_its_restart_must_come_back(
    watchdog: bool, problem: str | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def relapse(heal: Heal, cluster: Any) -> Any:
        evidence = await heal()
        await cluster.processes.kill(["n1"])
        return evidence

    intercept(monkeypatch, Kill, relapse)
    outcome = execute(resolve(plan(watchdog=watchdog)), tmp_path)
    assert outcome.problem == (problem and f"n1 did not come back: {problem}")


@pytest.mark.system
def test_a_failure_outside_the_history_survives_checking_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def teardown(*_: Any) -> None:
        raise NodeError("n1 does not start")

    monkeypatch.setattr(Kill, "teardown", teardown)
    outcome = execute(resolve(plan()), tmp_path)
    assert outcome.verdict is conclude(outcome.experiment, outcome.folder).verdict is Verdict.ERROR
