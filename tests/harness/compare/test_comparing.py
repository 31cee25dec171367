"""The contenders of a comparison, and the figures of its regions."""

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.compare import contenders, measure
from splitbrain.harness.compare.rules import needs_loss_workload
from splitbrain.harness.compare.runs import json_columns
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import SPARE_PROCESS, UNSERVED
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search import overload
from splitbrain.workloads.bank import Bank
from splitbrain.workloads.cart import Cart
from splitbrain.workloads.checkout import Checkout
from tests.support.histories import FAIL, INFO, Script
from tests.support.supervised import needs_supervisor

REGIONS = {"east": {"nodes": ["n1"], "round_trip": {"west": "100ms"}}, "west": {"nodes": ["n2", "n3"]}}
THREE_REGIONS = {
    "east": {"nodes": ["n1"], "round_trip": {"west": "100ms", "north": "50ms"}},
    "west": {"nodes": ["n2"], "round_trip": {"north": "70ms"}},
    "north": {"nodes": ["n3"]},
}


def figures(script: Script | None, seed: int = 1, regions: Any = THREE_REGIONS) -> dict[str, Any]:
    fields = {"target": "raft", "seed": seed, "regions": regions, "arrivals": "fixed", "expect": ["availability"]}
    history, problem = (script.history(), None) if script else (None, "no node came up")
    return json_columns(
        Outcome(resolve(Plan.build(fields)), RunFolder(Path(f"run-{seed}")), [], [], {}, history, problem)
    )


def cut_off(*, read_s: float = 0.1, served: int = 1) -> Script:
    """East is cut off from 10 s to 20 s, and then has `served` of its four requests answered."""
    script = Script().phase("load", 0).cut("partition-1", 10, 20, [["n1"], ["n2", "n3"]])
    script.phase("heal", 30).phase("final", 35)
    script.op(1, "n1", f="write", value=1, took=0.2).op(2, "n1", value=1, took=read_s).op(3, "n2", value=1, took=0.002)
    for number in range(4):
        script.op(11 + number, "n1", value=1) if number < served else script.op(11 + number, "n1", FAIL)
    return script.op(12, "n2", value=1).op(36, "n1", value=1, took=5)


def test_each_region_has_its_latencies_and_its_share_while_cut_off() -> None:
    regions = figures(cut_off())["regions"]
    assert regions["east"]["latency_ms"] == {"read": {"p50": 100, "p99": 100}, "write": {"p50": 200, "p99": 200}}
    assert regions["west"]["latency_ms"] == {"read": {"p50": 2, "p99": 2}}
    assert regions["east"]["round_trip_ms"] == {"west": 100, "north": 50}
    assert (regions["east"]["cut_off"]["asked"], regions["east"]["cut_off"]["share"]) == (4, 0.25)
    assert (regions["west"]["cut_off"]["share"], regions["west"]["during_faults"]["share"]) == (None, 1)


def test_the_latency_without_faults_leaves_out_the_faults_and_their_aftermath() -> None:
    script = Script().phase("load", 0).cut("partition-1", 10, 20, [["n1"], ["n2", "n3"]])
    script.phase("heal", 30).phase("final", 35)
    script.op(1, took=0.002).op(8, took=0.004)
    script.op(9.9, took=1)  # caught by the fault
    script.op(20.1, took=0.7).op(20.9, took=0.6).op(21.6, took=0.3)
    measured = figures(script)
    assert measured["latency_ms"]["calm"] == measured["latency_ms_by_f"]["read"] == {"p50": 2, "p99": 4}


def test_the_minority_side_has_the_share_of_the_region_that_is_cut_off() -> None:
    found = figures(cut_off())
    assert (found["availability"], found["asked"]) == (
        {"majority": 1, "minority": 0.25},
        {"majority": 1, "minority": 4},
    )


def test_of_two_regions_both_are_cut_off() -> None:
    regions = figures(cut_off(), regions=REGIONS)["regions"]
    assert [region["cut_off"]["share"] for region in regions.values()] == [0.25, 1]


def test_a_request_that_waited_for_the_heal_was_not_served_but_one_at_the_usual_pace_is_left_out() -> None:
    script = cut_off(served=4).op(18, "n1", value=1, took=2.1).op(19.95, "n1", value=1, took=0.1)
    counts = figures(script)["regions"]["east"]["cut_off"]
    assert (counts["served"], counts["asked"]) == (4, 5)


def test_the_share_of_stale_reads_leaves_out_the_final_reads() -> None:
    script = Script().phase("load", 0).op(1, f="write", value=1).op(2, f="write", value=2)
    script.op(3, "n2", value=1).op(4, "n2", value=2).phase("heal", 30).phase("final", 35).steady(36, 37, ["n1"], FAIL)
    assert figures(script.op(38, value=2))["stale_reads"] == {"reads": 2, "stale": 1, "share": 0.5}


def test_a_partition_without_evidence_is_pointed_out() -> None:
    script = cut_off().cut("partition-2", 22, 25, [["n1"], ["n2", "n3"]], dropped=0)
    assert figures(script)["unconfirmed_faults"] == 1


def test_a_request_that_found_no_client_was_unanswered_and_not_refused() -> None:
    script = Script().phase("load", 0).phase("heal", 30).op(1, type=FAIL, f="order").op(2, type=INFO, f="order")
    script.op(3, type=FAIL, f="order", error=UNSERVED, took=0, process=SPARE_PROCESS)
    counted = measure.count_refusals(Checkout(), script.history())
    assert counted["orders"] == {"asked": 3, "refused": 1, "unanswered": 2}


@pytest.mark.parametrize(
    ("words", "names", "labels"),
    [
        (["quorum:n=5,r=1", "quorum"], ["quorum"] * 2, ["quorum:n=5,r=1", "quorum"]),
        (["quorum:n=5,label=five copies"], ["quorum"], ["five copies"]),
        (["a/kv.yaml", "a/kv.yaml:count=3"], ["kv"] * 2, ["kv", "kv:count=3"]),
        (["a/kv.yaml", "b/kv.yaml"], ["kv"] * 2, ["a/kv.yaml", "b/kv.yaml"]),
        (["raft", "raft", "paxos:label=raft"], ["raft", "raft", "paxos"], ["raft #2", "raft #3", "raft"]),
        (["my.store:make:password=correct-horse-9"], ["my.store:make"], ["my.store:make:password=***"]),
    ],
)
def test_every_contender_has_a_label_of_its_own(words: list[str], names: list[str], labels: list[str]) -> None:
    chosen = contenders.named(words, contenders.Listed())
    assert contenders.labels(chosen, [PluginSpec(name=name) for name in names]) == labels


def test_a_label_cannot_be_given_twice() -> None:
    chosen = contenders.named(["raft:label=a", "paxos:label=a"], contenders.Listed())
    with pytest.raises(UsageError, match="two contenders have the label 'a'"):
        contenders.labels(chosen, [PluginSpec(name="raft"), PluginSpec(name="paxos")])


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("time: 1s\ncontenders: raft", ":2: contenders: expected a list of targets"),
        ("contenders:\n- raft\n- 7", ":3: expected a name"),
        ("contenders:\n- raft\n- quorum:r", ":3: invalid target 'quorum:r'"),
        ("contenders:\n- {name: raft, label: [a]}", ":2: expected text as the label"),
        ('contenders:\n- {name: raft, label: "a\\e[31m"}', ":2: expected a label without control characters"),
        ("contenders: [raft]\nseeds: 0", ":2: seeds: expected a number from 1 to 1000, read 0"),
    ],
)
def test_a_mistake_in_the_contenders_has_its_line(text: str, message: str, tmp_path: Path) -> None:
    (tmp_path / "plan.yaml").write_text(text)
    with pytest.raises(PlanError, match=message):
        contenders.listed_in(tmp_path / "plan.yaml")


@pytest.mark.parametrize(
    ("targets", "workloads"),
    [
        (["raft", "quorum"], ["read-write"] * 2),
        (["raft", "cache"], ["catalog"] * 2),
        (["dynamo", "crdt"], ["siblings", "set"]),
    ],
)
def test_contenders_share_a_workload_if_they_can(targets: list[str], workloads: list[str]) -> None:
    plans = contenders.with_one_workload([Plan.build({"target": target}) for target in targets])
    assert [plan.workload.name for plan in plans] == workloads


def test_a_target_with_registers_runs_read_write_as_registers() -> None:
    plan = resolve(Plan.build({"target": "crdt", "workload": {"name": "read-write", "rate": 5}})).plan
    assert plan.workload.plain() == {"name": "register", "rate": 5, "mix": {"read": 1, "write": 1}}


@needs_supervisor
@pytest.mark.parametrize(("asked", "stall_reads"), [({}, 0), ({"stall_reads": 50}, 50)])
def test_programs_are_measured_without_stalls_unless_the_plan_asks(asked: dict[str, int], stall_reads: int) -> None:
    plan = overload.for_measuring(Plan.build({"target": "etcd", "cluster": {"name": "sim", **asked}}))
    assert (plan.arrivals, plan.cluster.options["stall_reads"]) == ("fixed", stall_reads)
    assert any("thread stalls" in limit for limit in contenders.latency_caveats(resolve(plan))) == bool(asked)


def test_only_a_rule_that_hides_losses_needs_a_second_workload(monkeypatch: pytest.MonkeyPatch) -> None:
    assert needs_loss_workload(Bank())
    assert not needs_loss_workload(Cart())
    monkeypatch.delattr(Cart, "model")
    assert not needs_loss_workload(Cart())
