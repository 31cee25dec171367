"""The wait for a slow system: what it costs, how stated bounds limit it, and which plans keep their old histories."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from splitbrain.checkers.works_again import WorksAgain
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.basics.yaml_files import as_list
from splitbrain.harness.contracts.checker import NO_CLAIM, Budget, Expectation
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.gate import plans
from splitbrain.harness.gate.plans import Stated
from splitbrain.harness.history.faults import nemesis_ops, phase_marks
from splitbrain.harness.history.operation import PHASE, Operation, Type
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.experiment import patience_s, resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import record_and_judge
from splitbrain.targets.toy import EVERYTHING, Toy
from tests.quality.verdicts import slow_stores, stores
from tests.quality.verdicts.slow_stores import NEVER_S

_USUAL = {"nodes": 3, "concurrency": 3, "time": 3, "timeout": 1, "seed": 1}
_CUT = {"script": [{"at": 1, "lasts": 5, "partition": {"targets": ["n1"]}}]}
_WORKLOAD = {"workload": {"name": "read-write", "keys": 3, "rate": 30}}


def slow(
    folder: Path, delay_s: float, expect: Any = "lost_writes", kind: str = "catching-up", **fields: Any
) -> Outcome:
    """Runs a store that is cut off until the load ends."""
    target = {"name": f"{slow_stores.__name__}:make", "kind": kind, "delay_s": delay_s}
    plan = Plan.build(_USUAL | _CUT | _WORKLOAD | {"target": target, "expect": as_list(expect)} | fields)
    return record_and_judge(resolve(plan), RunFolder.create(folder, "slow", 1))


def generated(folder: Path, store: dict[str, Any], **fields: Any) -> Outcome:
    plan = Plan.build(_USUAL | _CUT | _WORKLOAD | {"target": "raft", "expect": ["lost_writes"]} | fields)
    service = NodeService(f"{stores.__name__}:Store", packages=(), options=store)
    experiment = replace(resolve(plan), target=Toy("generated", service, (), EVERYTHING))
    return record_and_judge(experiment, RunFolder.create(folder, "generated", 1))


def client_events(outcome: Outcome) -> list[Operation]:
    assert outcome.history
    return [op for op in outcome.history if op.process is not None and op.process >= 0]


def rounds_s(outcome: Outcome) -> list[float]:
    """Returns the time after the last heal at which each round of final reads began."""
    assert outcome.history
    healed_ns = phase_marks(outcome.history)["settle"].time
    marks = (op for op in nemesis_ops(outcome.history) if (op.f, op.value, op.type) == (PHASE, "final", Type.INVOKE))
    return [round((mark.time - healed_ns) / 1e9, 1) for mark in marks]


@pytest.mark.system
@pytest.mark.parametrize(
    ("workload", "expect"),
    [
        ("read-write", ["lost_writes", "converges"]),
        ("register", ["linearizable"]),
        ("set", ["set-full"]),
        ("queue", ["total-queue"]),
        ("checkout", ["no_lost_order"]),
        ("lock", ["linearizable"]),
        ("log", ["log"]),
    ],
)
def test_a_settled_system_gets_the_requests_that_it_gets_without_the_wait(
    tmp_path: Path, workload: str, expect: list[str]
) -> None:
    script = [{"at": 0.5, "lasts": 0.5, "partition": {"targets": ["n1"]}}]  # the load then ends in calm
    fields = {"workload": {"name": workload, "rate": 30}, "expect": expect, "script": script, "time": 6}
    patient, hurried = (generated(tmp_path, {}, **fields, **more) for more in ({}, {"recovery": 0}))
    assert client_events(patient) == client_events(hurried)
    assert rounds_s(patient) == [5]


@pytest.mark.system
@pytest.mark.parametrize("settle", [0, 5])
@pytest.mark.parametrize("expect", ["lost_writes", "converges"])
def test_the_wait_ends_soon_after_the_system_has_settled(tmp_path: Path, expect: str, settle: int) -> None:
    outcome = slow(tmp_path, 25, expect, settle=settle)
    assert outcome.verdict is Verdict.PASS
    assert 25 < rounds_s(outcome)[-1] < 25 + 32


@pytest.mark.system
def test_the_default_wait_is_no_claim_that_the_service_works_again(tmp_path: Path) -> None:
    outcome = generated(tmp_path, {"effect": "refuses", "extent": "writes", "beginning": "last-fault"})
    assert outcome.verdict is Verdict.INCONCLUSIVE and not outcome.notes


@pytest.mark.parametrize(("read_only_s", "verdict"), [(12, "pass"), (14, "inconclusive"), (NEVER_S, "fail")])
def test_the_wait_for_standbys_leaves_time_for_the_probes(tmp_path: Path, read_only_s: float, verdict: str) -> None:
    """The load ends after 3 s, so the deadline is at 13 s. One pass over the refused reads takes 5 s.

    Writes that resume at 14 s are late, but too few probes have failed to prove that.
    """
    store = {"roles": "leader-only", "read_only_s": (2.5, read_only_s)}
    workload = {"name": "read-write", "keys": 1, "rate": 30}
    outcome = generated(tmp_path, store, workload=workload, settle=0, recovery=10)
    assert outcome.history
    assert WorksAgain(within=10).check(outcome.history, budget=Budget()).verdict.value == verdict


@pytest.mark.parametrize("fields", [{}, {"recovery": 30}], ids=["no-deadline", "deadline"])
@pytest.mark.parametrize(("effect", "verdict"), [("", Verdict.PASS), ("diverges", Verdict.FAIL)])
def test_a_slow_node_is_not_taken_for_a_standby(
    tmp_path: Path, fields: dict[str, Any], effect: str, verdict: Verdict
) -> None:
    """Before the fault, every node has served reads, but no set was read on all nodes. The deadline is at 33 s."""
    store: dict[str, Any] = {"loading_s": (1.5, 32)}
    if effect:
        store |= {"effect": effect, "extent": "node", "began_s": 32}
    workload = {"name": "set", "keys": 4, "rate": 30}
    outcome = generated(tmp_path, store, workload=workload, expect=["set-full"], settle=0, **fields)
    assert outcome.verdict is verdict
    assert client_events(outcome)[-1].time > 32e9


@pytest.mark.system
def test_a_cache_converges_once_it_has_expired(tmp_path: Path) -> None:
    assert slow(tmp_path, 10, "converges", "cache", recovery=0).verdict is Verdict.FAIL
    assert slow(tmp_path, 10, "converges", "cache").verdict is Verdict.PASS


@pytest.mark.system
@pytest.mark.parametrize(
    ("fields", "delay_s", "waited_s"),
    [({}, NEVER_S, 90), ({"recovery": 15}, 25, 15), ({"patience": 15}, 25, 15), ({"settle": 60}, NEVER_S, 120)],
)
def test_a_violation_says_how_long_the_run_waited(
    tmp_path: Path, fields: dict[str, Any], delay_s: float, waited_s: int
) -> None:
    outcome = slow(tmp_path, delay_s, "converges", **fields)
    assert outcome.verdict is Verdict.FAIL
    assert rounds_s(outcome)[-1] == waited_s
    assert outcome.claims[0].why.endswith(f"; splitbrain waited {waited_s} s for the system to settle")


@pytest.mark.system
@pytest.mark.parametrize("field", ["patience", "recovery"])
def test_a_plan_may_allow_more_time(tmp_path: Path, field: str) -> None:
    assert slow(tmp_path, 150, **{field: "200s"}).verdict is Verdict.PASS


@pytest.mark.system
@pytest.mark.parametrize(
    ("within_s", "delay_s", "verdict"),
    [(2, 3, "fail"), (2, 20, "fail"), (30, 28, "pass"), (30, 32, "fail"), (150, 140, "pass"), (150, NEVER_S, "fail")],
)
def test_a_claim_with_a_bound_is_decided_at_that_bound(
    tmp_path: Path, within_s: int, delay_s: float, verdict: str
) -> None:
    outcome = slow(tmp_path, delay_s, {"converges": {"within": within_s}})
    assert outcome.verdict.value == verdict, outcome.claims[0].why
    assert rounds_s(outcome)[-1] < max(within_s, 5) + 1


@pytest.mark.system
def test_the_wait_for_one_claim_does_not_weaken_the_bound_of_another(tmp_path: Path) -> None:
    claims = slow(tmp_path, 25, ["lost_writes", {"converges": {"within": 15}}]).claims
    assert [claim.verdict for claim in claims] == [Verdict.PASS, Verdict.FAIL]


@pytest.mark.parametrize(("delay_s", "verdict"), [(25, Verdict.INCONCLUSIVE), (NEVER_S, Verdict.PASS)])
def test_slowness_does_not_confirm_a_known_divergence(tmp_path: Path, delay_s: float, verdict: Verdict) -> None:
    assert slow(tmp_path, delay_s, {"not": "converges"}).verdict is verdict


def test_a_write_that_never_reaches_one_replica_is_neither_lost_nor_kept(tmp_path: Path) -> None:
    outcome = slow(tmp_path, NEVER_S)
    assert (outcome.verdict, rounds_s(outcome)[-1]) == (Verdict.INCONCLUSIVE, 90)
    assert "reached only some of the copies" in outcome.claims[0].why


@pytest.mark.system
def test_a_stated_patience_also_waits_for_the_checks_that_no_claim_names(tmp_path: Path) -> None:
    other_claim = {"availability": {"min": 0.1}}
    assert rounds_s(slow(tmp_path, 25, other_claim)) == [5]
    assert rounds_s(slow(tmp_path, 25, other_claim, patience=90))[-1] > 25


def test_a_run_that_claims_nothing_waits_until_the_nodes_agree(tmp_path: Path) -> None:
    assert rounds_s(slow(tmp_path, 25, NO_CLAIM))[-1] > 25


@pytest.mark.system
@pytest.mark.parametrize("effect", ["refuses", "hangs"])
def test_reads_that_fail_for_a_while_are_repeated(tmp_path: Path, effect: str) -> None:
    store = {"effect": effect, "extent": "node", "beginning": "last-fault", "lasts_s": 70}
    outcome = generated(tmp_path, store, expect=["converges"])
    assert outcome.verdict is Verdict.PASS, outcome.claims[0].why


@pytest.mark.system
def test_a_node_whose_role_is_to_refuse_reads_is_not_waited_for(tmp_path: Path) -> None:
    assert rounds_s(generated(tmp_path, {"roles": "leader-only"})) == [5]


@pytest.mark.system
def test_one_right_round_does_not_outweigh_a_wrong_one(tmp_path: Path) -> None:
    *_, first_right, _, last = rounds_s(slow(tmp_path, 25))
    assert 25 < first_right <= last < first_right + 1


@pytest.mark.parametrize(
    ("fields", "expected_s"),
    [({}, 90), ({"recovery": 0}, 0), ({"recovery": "20s"}, 20), ({"recovery": "0s", "patience": "20s"}, 20)],
)
def test_a_stored_plan_keeps_its_patience(tmp_path: Path, fields: dict[str, Any], expected_s: float) -> None:
    (file := tmp_path / "plan.yaml").write_text(Plan.build({"target": "raft", **fields}).to_yaml())
    assert patience_s(resolve(Plan.build({}, file))) == expected_s
    assert patience_s(resolve(Plan.build({"recovery": "0s"}, file))) == 0


@pytest.mark.parametrize("omitted", [{"patience"}, {"patience", "recovery"}])
def test_the_plan_of_an_earlier_release_waits_as_long_as_any(tmp_path: Path, omitted: set[str]) -> None:
    fields = Plan.build({"target": "raft"}).model_dump(exclude=omitted)
    (file := tmp_path / "plan.yaml").write_text(yaml.safe_dump(fields))
    plan = Plan.build({}, file)
    assert patience_s(resolve(plan)) == 90
    assert "--recovery 0s" in stored.command_line(Plan.build({"recovery": "0s"}, file))


def test_a_gate_restores_the_choice_of_an_earlier_release() -> None:
    plan = Plan.build({"target": "raft", "nemeses": ["kill"]})
    stated = Stated(plan, frozenset({"target", "nemeses"}), Expectation.parse("linearizable"))
    chosen = plan.model_copy(update={"recovery": 90.0}).model_dump(mode="json", exclude={"patience"})
    assert stated.digest == "9e888d3aad2e01fa"
    restored = plans.restored_plan({"claim": stated.digest, "plan": chosen}, stated)
    assert restored and (restored.recovery, restored.patience) == (90, None)


@pytest.mark.parametrize(
    ("fields", "options"),
    [
        ({}, {"within": "90s"}),
        ({"recovery": "200s"}, {"within": "200s"}),
        ({"expect": [{"works-again": {"within": "2s"}}]}, {"within": "2s"}),
        ({"patience": 0}, {}),
    ],
    ids=["default", "recovery", "stated", "no patience"],
)
def test_works_again_allows_the_same_time_unless_it_states_another(fields: dict, options: dict) -> None:
    [claim] = resolve(Plan.build({"target": "raft", "expect": ["works-again"]} | fields)).claims
    assert claim.expect.options == options


@pytest.mark.system
def test_a_log_whose_messages_arrive_late_is_waited_for(tmp_path: Path) -> None:
    plan = Plan.build(_USUAL | _CUT | {"target": "raft", "workload": {"name": "log", "rate": 30}, "expect": ["log"]})
    store = replace(slow_stores.make(kind="index", delay_s=30), workloads=("log",))
    outcome = record_and_judge(replace(resolve(plan), target=store), RunFolder.create(tmp_path, "slow", 1))
    assert outcome.verdict is Verdict.PASS, outcome.claims[0].why
    assert phase_marks(outcome.history)["final"].time > 30e9
