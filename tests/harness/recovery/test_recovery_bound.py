"""The plan setting `recovery`: final reads wait until the system has settled, and every operation must work again."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import PROBE, markers
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.node import Node, RpcError
from splitbrain.harness.node.node import Host
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.recovery.continued_load import SAMPLE_MIN
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import record_and_judge
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.harness.verdicts.recovery import shortfalls
from splitbrain.targets.toy import Toy
from splitbrain.workloads.set import Set

KILL = {"nemeses": [{"name": "kill", "targets": ["n2"]}], "fault_times": {"kill-1": {"at": 1, "lasts": 0.3}}}
MANY_KEYS = {"name": "set", "rate": 40, "keys": 8}
SHARED: list[int] = []


class Ailing(Node):
    """A node of one shared set. For `for_s` seconds after a restart, it has the ailment `ails`."""

    def __init__(self, host: Host, ails: str, for_s: float) -> None:
        super().__init__(host)
        self.ails, self.for_s = ails, for_s

    async def start(self) -> None:
        self.until_ns = self.clock.monotonic() + self.for_s * 1e9 if self.disk.read("started") else 0
        self.disk.write("started", b"yes")
        await self.disk.sync("started")

    def on_read(self, source: str, body: dict[str, Any]) -> dict[str, Any]:
        return {"type": "read_ok", "value": None}

    def on_txn(self, source: str, body: dict[str, Any]) -> dict[str, Any] | None:
        [[f, key, value]] = body["steps"]
        ailment = self.ails if self.clock.monotonic() < self.until_ns else None
        if f == "r":
            return {"type": "txn_ok", "results": [[] if ailment == "lags" else list(SHARED)]}
        if ailment in ("hangs", f"hangs on {key}"):
            return None
        if ailment == "refuses":
            raise RpcError(11, "read-only")
        if ailment != "drops":
            SHARED.append(value)
        return {"type": "txn_ok", "results": [None]}


def plan(**fields: Any) -> Plan:
    usual = {"target": "crdt", "workload": {"name": "set", "rate": 20, "keys": 1}, "nodes": 2, "concurrency": 2}
    return Plan.build(usual | {"time": 2, "settle": 1, "recovery": "60s", "seed": 1} | KILL | fields)


def ailing(ails: str, for_s: float, covered: str) -> Toy:
    SHARED.clear()
    claims = [Claim.of("kept", "set-final", workload="set", nemeses=[covered])]
    service = NodeService(f"{__name__}:Ailing", packages=(), options={"ails": ails, "for_s": for_s})
    return Toy("crdt", service, claims, ("set",))


def run(folder: Path, ails: str, for_s: float, covered: str = "kill", **fields: Any) -> Outcome:
    target = {"name": f"{__name__}:ailing", "ails": ails, "for_s": for_s, "covered": covered}
    is_covered = covered == "kill"  # or else a plan needs an expectation of its own
    experiment = resolve(plan(target=target, **fields, **({} if is_covered else {"expect": ["set-final"]})))
    if "expect" not in fields:
        own = plan(target=target, **fields)
        experiment = replace(experiment, plan=own, claims=experiment.target.claims)
    return record_and_judge(experiment, RunFolder.create(folder, "ailing", 1))


def claim(outcome: Outcome, id: str) -> ClaimVerdict:
    [found] = [one for one in outcome.claims if one.id == id]
    return found


def settling_s(outcome: Outcome) -> float:
    assert outcome.history
    marks = phase_marks(outcome.history)
    return (marks["final"].time - marks["settle"].time) / 1e9


@pytest.mark.system
def test_a_slow_replica_is_not_a_lost_write(tmp_path: Path) -> None:
    assert claim(run(tmp_path, "lags", 20, recovery=0), "kept").verdict is Verdict.FAIL
    patient = run(tmp_path, "lags", 20)
    assert patient.verdict is Verdict.PASS
    assert 19 < settling_s(patient) < 55


@pytest.mark.system
def test_a_replica_that_never_catches_up_fails_when_the_bound_has_passed(tmp_path: Path) -> None:
    outcome = run(tmp_path, "lags", 1000)
    assert {one.type for one in claim(outcome, "kept").anomalies} == {"lost"}
    assert settling_s(outcome) == pytest.approx(60, abs=0.1)


@pytest.mark.system
def test_replicas_that_all_lag_have_not_lost_a_write(tmp_path: Path) -> None:
    outcome = run(tmp_path, "lags", 20, nemeses=[{"name": "kill", "targets": "all"}])
    assert claim(outcome, "kept").verdict is Verdict.PASS, claim(outcome, "kept").why


def test_a_recovery_is_waited_for_even_without_patience(tmp_path: Path) -> None:
    outcome = run(tmp_path, "drops", 0.5, time=3, patience=0)
    assert {anomaly.type for anomaly in claim(outcome, "kept").anomalies} == {"lost"}
    assert settling_s(outcome) == pytest.approx(60, abs=0.1)


def test_a_healthy_system_is_asked_little(tmp_path: Path) -> None:
    outcome = run(tmp_path, "nothing", 0)
    assert claim(outcome, "works-again").why == "add, read worked again after the faults"
    assert outcome.history and settling_s(outcome) < 1.1
    asked = [(op.node, op.value["f"]) for op in markers(outcome.history, PROBE)]
    assert asked[:4] == [(node, f) for node in ("n1", "n2") for f in ("add", "read")]
    assert len(asked) <= 4 + SAMPLE_MIN + outcome.experiment.plan.concurrency


@pytest.mark.system
def test_writes_that_hang_on_one_node_fail_although_reads_and_the_other_node_work(tmp_path: Path) -> None:
    *_, anomaly = claim(run(tmp_path, "hangs", 3600), "works-again").anomalies
    assert (anomaly.type, anomaly.details) == ("no-answer", {"node": "n2", "operation": "add"})
    assert anomaly.message.startswith("add of key 0: 2 nodes before, 1 now, 0 of ")


@pytest.mark.system
@pytest.mark.parametrize(("blocking", "expected"), [((), Verdict.FAIL), (("add",), Verdict.PASS)])
def test_a_hang_of_one_key_fails_unless_the_operation_may_block(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, blocking: tuple[str, ...], expected: Verdict
) -> None:
    monkeypatch.setattr(Set, "blocking", blocking, raising=False)
    outcome = run(tmp_path, "hangs on 3", 3600, workload=MANY_KEYS, time=4, recovery=15, patience=15)
    checked = claim(outcome, "works-again")
    assert checked.verdict is expected
    assert expected is Verdict.PASS or checked.why.startswith("add of key 3: 2 nodes before, 1 now")


@pytest.mark.system
def test_a_key_that_recovers_within_the_bound_passes(tmp_path: Path) -> None:
    outcome = run(tmp_path, "hangs on 3", 45, workload=MANY_KEYS, time=4, expect=["works-again"])
    assert claim(outcome, "works-again").verdict is Verdict.PASS
    assert outcome.history
    assert [(one.subject, one.has_ended) for one in shortfalls(outcome.history).values()] == [("add under load", True)]


@pytest.mark.system
def test_writes_that_one_node_no_longer_serves_fail(tmp_path: Path) -> None:
    *_, anomaly = claim(run(tmp_path, "refuses", 3600), "works-again").anomalies
    assert (anomaly.type, anomaly.details) == ("reduced-service", {"nodes": ["n2"], "operation": "add"})
    assert "2 nodes before, 1 now, 0 of " in anomaly.message and "read-only" in anomaly.message


@pytest.mark.system
@pytest.mark.parametrize("settle", [0, 1])
@pytest.mark.parametrize(("for_s", "is_outage"), [(50, False), (3600, True)])
def test_without_a_bound_a_node_has_a_minute(tmp_path: Path, settle: int, for_s: float, is_outage: bool) -> None:
    [kept] = run(tmp_path, "refuses", for_s, recovery=0, settle=settle, time=4).claims
    assert (kept.is_outage, kept.verdict is Verdict.PASS) == (is_outage, not is_outage)


@pytest.mark.system
def test_writes_that_every_node_refuses_fail(tmp_path: Path) -> None:
    outcome = run(tmp_path, "refuses", 3600, nemeses=[{"name": "kill", "targets": "all"}])
    [anomaly] = claim(outcome, "works-again").anomalies
    assert anomaly.type == "no-service" and "read-only" in anomaly.message


@pytest.mark.system
@pytest.mark.parametrize(
    ("ails", "for_s", "covered"),
    [("hangs", 45, "kill"), ("refuses", 45, "kill"), ("hangs", 3600, "pause")],
    ids=["within the bound", "refusals within the bound", "a fault that no claim covers"],
)
def test_what_is_no_violation(tmp_path: Path, ails: str, for_s: float, covered: str) -> None:
    assert claim(run(tmp_path, ails, for_s, covered), "works-again").verdict is Verdict.PASS


@pytest.mark.system
def test_a_claim_sets_its_own_bound(tmp_path: Path) -> None:
    outcome = run(tmp_path, "hangs", 90, recovery=0, expect=[{"works-again": {"within": "10s"}}])
    assert claim(outcome, "works-again").verdict is Verdict.FAIL


def test_without_the_setting_a_run_has_probes_but_not_the_claim(tmp_path: Path) -> None:
    outcome = run(tmp_path, "nothing", 0, recovery=0)
    assert [one.id for one in outcome.claims] == ["kept"]
    assert outcome.history and any(markers(outcome.history, PROBE))


@pytest.mark.system
def test_the_setting_does_not_change_the_load(tmp_path: Path) -> None:
    def load(outcome: Outcome) -> list[Operation]:
        assert outcome.history
        return list(outcome.history)[: phase_marks(outcome.history)["settle"].index]

    assert load(run(tmp_path, "hangs", 5)) == load(run(tmp_path, "hangs", 5, recovery=0))


@pytest.mark.system
@pytest.mark.parametrize("workload", ["register", "lock", "log", "append"])
def test_a_workload_with_state_can_be_continued(tmp_path: Path, workload: str) -> None:
    fields = {"target": "raft", "nodes": 3, "concurrency": 6, "workload": {"name": workload, "rate": 20}}
    outcome = record_and_judge(resolve(plan(**fields)), RunFolder.create(tmp_path, "raft", 1))
    assert claim(outcome, "works-again").verdict is Verdict.PASS
    assert all(one.verdict in (Verdict.PASS, Verdict.INCONCLUSIVE) for one in outcome.claims)
    assert outcome.history and phase_marks(outcome.history)["end"].time < 30e9


def test_a_plan_skips_claims_by_their_ids() -> None:
    first, *others = (one.id for one in resolve(plan()).claims)
    assert [one.id for one in resolve(plan(skip=[first])).claims] == others
    with pytest.raises(UsageError, match="skip: crdt has no claim 'nothing'"):
        resolve(plan(skip=["nothing"]))


@pytest.mark.parametrize("settle", [0, 5, 30])
@pytest.mark.parametrize(("for_s", "passes"), [(0.5, True), (10, False)])
def test_work_must_resume_within_the_bound_whatever_the_time_to_settle(
    tmp_path: Path, settle: float, for_s: float, passes: bool
) -> None:
    fields = {"nemeses": [{"name": "kill", "targets": "all"}], "fault_times": {"kill-1": {"at": 1, "lasts": 5}}}
    expect = [{"works-again": {"within": "2s"}}]
    outcome = run(tmp_path, "refuses", for_s, recovery=0, settle=settle, expect=expect, **fields)
    assert claim(outcome, "works-again").verdict is (Verdict.PASS if passes else Verdict.FAIL)


@pytest.mark.parametrize(("for_s", "verdict"), [(3, Verdict.PASS), (3600, Verdict.INCONCLUSIVE)])
def test_without_the_setting_writes_are_still_tried_again(tmp_path: Path, for_s: float, verdict: Verdict) -> None:
    outcome = run(tmp_path, "refuses", for_s, recovery=0, nemeses=[{"name": "kill", "targets": "all"}])
    assert [(checked.id, checked.verdict) for checked in outcome.claims] == [("kept", verdict)]
    assert ("no add succeeded after kill-1" in outcome.claims[0].why) is (verdict is Verdict.INCONCLUSIVE)


class Terse:
    """A client whose refusals do not say what the store holds, as with an HTTP status alone."""

    def __init__(self, client: Any) -> None:
        self._client = client

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)

    async def invoke(self, op: Operation) -> Any:
        try:
            return await self._client.invoke(op)
        except Failed:
            raise Failed("no") from None


@pytest.mark.system
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("workload", [{"name": "register", "mix": {"read": 2, "write": 1, "cas": 3}}, {"name": "lock"}])
def test_probes_succeed_on_a_healthy_store_under_contention(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, workload: dict[str, Any], seed: int
) -> None:
    make = Toy.client
    monkeypatch.setattr(Toy, "client", lambda *arguments: Terse(make(*arguments)))
    fields = {"target": "raft", "nodes": 3, "concurrency": 48, "workload": workload | {"keys": 2}}
    outcome = record_and_judge(resolve(plan(**fields, seed=seed)), RunFolder.create(tmp_path, "raft", 1))
    assert claim(outcome, "works-again").verdict is Verdict.PASS, claim(outcome, "works-again").why
    assert outcome.history and sum(not op.value["served"] for op in markers(outcome.history, PROBE)) < 8
