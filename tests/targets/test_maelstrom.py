"""Programs written for Maelstrom: right ones pass, and the mistakes of learners are found and explained."""

import asyncio
import json
import re
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.cluster import Shape
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.maelstrom import Options, conditions, plan_of, plans_of
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.maelstrom import likely_mistakes
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import record_and_judge
from splitbrain.targets import maelstrom
from splitbrain.targets.maelstrom import CLIENTS, TOPOLOGIES
from tests.support.supervised import needs_supervisor

NODE = str(Path(__file__).parent / "maelstrom_nodes" / "node.py")
RAFT = str(Path(__file__).parent / "maelstrom_nodes" / "raft.py")


def run(tmp_path: Path, workload: str, mistake: str = "", cluster: str = "sim", **options: Any) -> Outcome:
    usual = {"node_count": 3, "time_limit": 5, "rate": 20}
    plan = plan_of(Options(workload, NODE, [mistake] if mistake else [], **{**usual, **options}), cluster, seed=1)
    if cluster != "sim" and workload != "broadcast":  # which needs its time to spread the last messages
        plan = plan.model_copy(update={"settle": 2.0})
    folder = RunFolder.create(tmp_path, plan.target.name, plan.seed)
    folder.write(folder.plan, plan.to_yaml())
    return record_and_judge(resolve(plan), folder)


def whys(outcome: Outcome) -> str:
    return "\n".join([outcome.problem or "", *(f"{claim.verdict} {claim.id}: {claim.why}" for claim in outcome.claims)])


@pytest.mark.system
@pytest.mark.long(but=["echo-options0"])
@needs_supervisor
@pytest.mark.parametrize(
    ("workload", "options"),
    [
        ("echo", {}),
        ("unique-ids", {"nemesis": ["partition", "kill"], "nemesis_interval": 2}),
        ("broadcast", {"latency": 50, "latency_dist": "exponential", "nemesis": ["partition"], "nemesis_interval": 2}),
        ("g-counter", {}),
        ("lin-kv", {"nemesis": ["pause", "clock"], "nemesis_interval": 2}),
    ],
)
def test_right_programs_pass(tmp_path: Path, workload: str, options: dict[str, Any]) -> None:
    outcome = run(tmp_path, workload, **options)
    assert outcome.verdict.value == "pass", whys(outcome)
    assert "n0" in {outcome.history[row].node for row in range(20)} if outcome.history else False


@pytest.mark.system
@pytest.mark.long(
    but=[
        "echo-prints-options1-fail protocol: .*only messages may be written to standard output.*answering c",
        "echo-crashes-options4-n0 crashed at start: .*\\n.*no configuration",
    ]
)
@needs_supervisor
@pytest.mark.parametrize(
    ("workload", "mistake", "options", "expected"),
    [
        ("echo", "wrong echo", {}, "fail echo: .* sent back 'hello'"),
        ("echo", "prints", {}, "fail protocol: .*only messages may be written to standard output.*answering c"),
        ("echo", "no flush", {}, "did not answer the message 'init' within 10 s.*flush"),
        ("echo", "no in_reply_to", {}, "fail protocol: .*needs the field in_reply_to"),
        ("echo", "crashes", {}, "n0 crashed at start: .*\n.*no configuration"),
        (
            "unique-ids",
            "counts",
            {"nemesis": ["kill"], "nemesis_interval": 2, "time_limit": 10},
            "fail unique-ids: .* duplicate",
        ),
        ("broadcast", "no retry", {"nemesis": ["partition"], "nemesis_interval": 2}, "fail set-final: .* lost"),
        (
            "broadcast",
            "passes on all",
            {"topology": "total", "node_count": 6},
            "must not forward a message that it has already received",
        ),
        ("g-counter", "stale", {"node_count": 8}, "fail counter-final: .* below-bounds"),
        ("lin-kv", "weak", {}, "fail linearizable: "),
        (
            "txn-rw-register",
            "mixes writes",
            {
                "node_count": 1,
                "concurrency": "4n",
                "rate": 400,
                "max_writes_per_key": 2,
                "consistency_models": ["read-uncommitted"],
            },
            "fail read-uncommitted: .* dirty writes",
        ),
    ],
)
def test_mistakes_are_found(
    tmp_path: Path, workload: str, mistake: str, options: dict[str, Any], expected: str
) -> None:
    outcome = run(tmp_path, workload, mistake, **options)
    assert re.search(expected, whys(outcome)), whys(outcome)


def test_nothing_can_be_deleted() -> None:
    async def nowhere() -> Any:
        raise AssertionError("nothing is asked")

    with pytest.raises(Failed, match="lin-kv has no delete"):
        asyncio.run(CLIENTS["register"](nowhere).invoke(Operation("write", 1)))  # type: ignore[arg-type]


@pytest.mark.long
@needs_supervisor
@pytest.mark.parametrize(
    ("mistake", "named"),
    [
        ("reads alone", "without confirming its leadership"),
        ("votes twice", "a node votes twice in one term"),
        ("old terms", "entries of an earlier term count as committed"),
        ("old logs", "a candidate whose log is older than its own"),
    ],
)
def test_mistakes_of_raft_are_found_by_default(tmp_path: Path, mistake: str, named: str) -> None:
    """Usually within ten runs, of which the first is on a fast network without faults. Which ones differs between
    machines: programs see their own paths and libraries."""
    for plan in plans_of(Options("lin-kv", RAFT, [mistake]), "sim", 1, 30)[1:]:
        outcome = record_and_judge(resolve(plan), RunFolder.create(tmp_path, "maelstrom", plan.seed))
        if "fail linearizable" in whys(outcome):
            break
    assert "fail linearizable" in whys(outcome), whys(outcome)
    assert named in " ".join(outcome.notes)


@pytest.mark.long
@needs_supervisor
def test_a_correct_raft_passes_when_each_new_leader_is_cut_off(tmp_path: Path) -> None:
    plan = plans_of(Options("lin-kv", RAFT, rate=30), "sim", 1, 3)[2]
    outcome = record_and_judge(resolve(plan), RunFolder.create(tmp_path, "maelstrom", plan.seed))
    assert outcome.verdict.value == "pass", whys(outcome)
    first, second, third = outcome.faults[:3]
    assert second["start_ns"] < first["end_ns"] < third["start_ns"] <= second["end_ns"]
    assert any(span["resolved"].get("elected") for span in outcome.faults)
    assert outcome.history is not None
    sent = [op.time for op in outcome.history if op.type is Type.INVOKE and (op.process or 0) >= 0]
    assert not [time for time in sent if third["injected_at_ns"] < time < third["start_ns"]]


@pytest.mark.long
@needs_supervisor
def test_equal_seeds_give_equal_runs_and_messages_are_counted(tmp_path: Path) -> None:
    one, other = (run(tmp_path, "broadcast", "no retry", node_count=5, topology="line") for _ in range(2))
    assert one.folder.history.read_bytes() == other.folder.history.read_bytes()
    protocol = next(claim for claim in one.claims if claim.id == "protocol")
    added = next(claim for claim in one.claims if claim.id == "set-full").stats["attempted"]
    # Along a line, each value takes one message and one answer for every further node.
    assert protocol.stats["messages"] == added * 4 * 2


@pytest.mark.long
@needs_supervisor
def test_messages_are_counted_as_maelstrom_counts_them(tmp_path: Path) -> None:
    """All but those of clients, also those to and from services, and those that a partition drops."""
    outcome = run(tmp_path, "g-counter", records=True, time_limit=3, nemesis=["partition"], nemesis_interval=1)
    record = (outcome.folder.logs / "network" / "sent.jsonl").read_text().splitlines()[:-1]
    messages = [json.loads(line["data"]) for line in map(json.loads, record) if "data" in line]
    counted = sum(not message["src"].startswith("c") and not message["dest"].startswith("c") for message in messages)
    stats = next(claim for claim in outcome.claims if claim.id == "protocol").stats
    assert 0 <= stats["messages"] - counted < 16  # the end of the record was not yet written
    assert outcome.history is not None
    operations = sum(op.type is Type.INVOKE and (op.process or 0) >= 0 for op in outcome.history)
    assert stats["messages_per_operation"] == pytest.approx(stats["messages"] / operations, abs=0.001)


def served_under_faults(outcome: Outcome) -> bool:
    """Whether a run in real time served requests, injected a fault and violated nothing. On a busy machine, it may
    have covered too little to pass."""
    applied = any(fault["status"] == "applied" for fault in outcome.faults)
    return outcome.verdict.value in ("pass", "inconclusive") and outcome.stats["ok"] > 0 and applied


@pytest.mark.long
def test_in_real_time(tmp_path: Path) -> None:
    faults = ["partition", "kill", "pause"]
    outcome = run(tmp_path, "unique-ids", cluster="local", time_limit=6, nemesis=faults, nemesis_interval=1)
    assert served_under_faults(outcome), whys(outcome)
    summary = json.loads((outcome.folder.logs / "network" / "messages.json").read_text())
    assert summary["problems"] == []


@pytest.mark.long
def test_bad_links_in_real_time(tmp_path: Path) -> None:
    options = {"time_limit": 3, "nemesis": ["packet"], "nemesis_interval": 1}
    outcome = run(tmp_path, "broadcast", cluster="local", **options)
    assert served_under_faults(outcome), whys(outcome)


@pytest.mark.system
@needs_supervisor
def test_an_exit_right_after_init_is_a_crash(tmp_path: Path) -> None:
    program = tmp_path / "once.py"
    program.write_text(
        "#!/usr/bin/env python3\n"
        "import json\n"
        "init = json.loads(input())\n"
        "body = {'type': 'init_ok', 'in_reply_to': init['body']['msg_id']}\n"
        "print(json.dumps({'src': init['dest'], 'dest': init['src'], 'body': body}))\n"
    )
    program.chmod(0o755)
    plan = plan_of(Options("echo", str(program), [], node_count=2, time_limit=1), "sim", seed=1)
    outcome = record_and_judge(resolve(plan), RunFolder.create(tmp_path, "maelstrom", plan.seed))
    assert outcome.verdict.value == "fail", whys(outcome)


@pytest.mark.system
def test_a_crash_at_start_in_real_time_is_explained(tmp_path: Path) -> None:
    assert "no configuration" in whys(run(tmp_path, "echo", "crashes", cluster="local"))


@pytest.mark.long(
    but=["echo--options0-pass echo: ", "echo-crashes-options1-n0 crashed at start; .*\\nno configuration"]
)
@pytest.mark.process
@pytest.mark.parametrize(
    ("workload", "mistake", "options", "expected"),
    [
        ("echo", "", {"time_limit": 1}, "pass echo: "),
        ("echo", "crashes", {"time_limit": 1}, "n0 crashed at start; .*\nno configuration"),
        ("broadcast", "", {"nemesis": ["partition"], "nemesis_interval": 1}, "pass set-final: "),
        ("broadcast", "no retry", {"nemesis": ["partition"], "nemesis_interval": 2}, "fail set-final: .* lost"),
        ("lin-kv", "", {"nemesis": ["kill"], "nemesis_interval": 1}, "pass linearizable: "),
    ],
)
def test_on_real_networks(tmp_path: Path, workload: str, mistake: str, options: dict[str, Any], expected: str) -> None:
    """Messages go through the kernel, which a partition cuts."""
    outcome = run(tmp_path, workload, mistake, cluster="process", **options)
    assert re.search(expected, whys(outcome)), whys(outcome)


@pytest.mark.process
def test_a_node_starts_again_with_the_clock_that_it_had(tmp_path: Path) -> None:
    """Also its program, which a relay starts."""
    experiment = resolve(plan_of(Options("unique-ids", NODE, node_count=1), "process", seed=1))
    cluster: Any = experiment.cluster("test")

    async def is_ahead_by(seconds: float) -> bool:
        client = await cluster.connect("n0")
        before = time.time()
        [_, time_ns, _] = (await client.call({"type": "generate"}))["id"]
        return before - 1 < time_ns / 1e9 - seconds < time.time() + 1

    async def main() -> None:
        try:
            await cluster.create(experiment.target)
            assert await is_ahead_by(0)
            await cluster.clocks.skew("n0", 60_000)
            assert await is_ahead_by(60)
            await cluster.processes.kill(["n0"])
            with pytest.raises(ConnectionRefusedError):
                await is_ahead_by(60)
            await cluster.processes.start(["n0"])
            assert await is_ahead_by(60)
        finally:
            await cluster.destroy()

    cluster.run(main)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("print(1)\n", "must begin with a line such as"),
        ("#!/usr/bin/env python3\r\n", "carriage return"),
        ("#!/nowhere/ruby\n", "'/nowhere/ruby', which does not exist"),
        ("#!/usr/bin/env no-such-program\n", "'no-such-program', which is not installed"),
    ],
)
def test_a_script_that_cannot_start_is_explained(tmp_path: Path, text: str, expected: str) -> None:
    script = tmp_path / "node"
    script.write_bytes(text.encode())
    script.chmod(0o755)
    with pytest.raises(UsageError, match=expected):
        plan_of(Options("echo", str(script)), "sim")


def test_all_runs_but_the_first_are_harder() -> None:
    def withstood(workload: str, **options: Any) -> list[str]:
        plans = plans_of(Options(workload, NODE, **options), "sim", 7, 3)
        assert [plan.seed for plan in plans] == [7, 8, 9]
        return [conditions(plan) for plan in plans]

    assert withstood("lin-kv") == ["", "partition, latency 100 ms", "each new leader cut off, latency 100 ms"]
    for workload in ("broadcast", "lin-kv"):
        assert withstood(workload, latency=0, node_count=2) == ["", "partition", "partition"]
    assert withstood("broadcast", latency=5, nemesis=["kill"]) == ["kill, latency 5 ms"] * 3
    assert withstood("broadcast", nemesis=["none"], latency=0) == withstood("broadcast", node_count=1) == ["", "", ""]
    assert withstood("echo") == ["", "", ""]
    intervals = [plan.nemeses[0].options["interval"] for plan in plans_of(Options("lin-kv", NODE), "sim", 7, 4)[1:]]
    assert intervals == [5, 4, 10]
    writes = [
        plan.workload.options["writes_per_key"] for plan in plans_of(Options("txn-rw-register", NODE), "sim", 7, 2)
    ]
    assert writes == [16, 2]


@pytest.mark.parametrize(
    ("workload", "violation", "seen", "expected"),
    [
        ("broadcast", "lost", {"partition"}, "do not resend"),
        ("broadcast", "lost", {"kill"}, "a killed node lost"),
        ("broadcast", "lost", set(), "does not reach every node"),
        ("counter", "below-bounds", {"seq-kv read", "seq-kv cas"}, "a read of seq-kv was stale"),
        ("counter", "below-bounds", {"seq-kv read", "seq-kv write"}, "use compare-and-set"),
        ("register", "stale-read", set(), "without confirming its leadership"),
        ("register", "non-linearizable", set(), "votes twice in one term"),
        ("txn", "G0", set(), "writes of two transactions are interleaved"),
        ("echo", "wrong-echo", set(), "^$"),
    ],
)
def test_likely_mistakes_are_named(workload: str, violation: str, seen: set[str], expected: str) -> None:
    assert re.search(expected, likely_mistakes(workload, [violation], seen))


@pytest.mark.parametrize(
    ("written", "expected"), [({"n1": 4, "n2": 1, "n3": 1}, ["n1"]), ({"n1": 4, "n2": 4, "n3": 1}, []), ({}, [])]
)
def test_the_node_that_writes_most_is_taken_for_the_leader(
    written: dict[str, int], expected: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    async def shape(fault: str, nodes: Any, shape: Shape) -> None:
        assert shape == Shape()

    async def mend(fault: str) -> dict[str, Evidence]:
        return {node: Evidence(Status.APPLIED, {"shaped_packets": count}) for node, count in written.items()}

    monkeypatch.setattr(maelstrom, "LISTEN_S", 0)
    cluster: Any = SimpleNamespace(nodes=["n1", "n2", "n3"], network=SimpleNamespace(shape=shape, mend=mend))
    assert asyncio.run(maelstrom.busiest_sender(cluster)) == expected


def test_what_makes_no_sense_is_refused() -> None:
    for options, expected in [
        ({"bin": "/nowhere/node"}, "no such program"),
        ({"bin": __file__}, "is not executable"),
        ({"concurrency": "n4"}, "--concurrency"),
        ({"availability": "most"}, "--availability"),
    ]:
        with pytest.raises(UsageError, match=expected):
            plan_of(Options(**{"workload": "echo", "bin": NODE, **options}), "sim")
    with pytest.raises(Unsupported, match="local"):
        resolve(Plan.build({"target": "raft", "cluster": "local"}))
    with pytest.raises(UsageError, match="needs a program"):
        resolve(Plan.build({"target": "maelstrom", "workload": "echo"}))


@pytest.mark.parametrize("name", TOPOLOGIES)
@pytest.mark.parametrize("count", [1, 2, 5, 9, 25])
def test_neighbours_are_mutual_and_reach_all(name: str, count: int) -> None:
    nodes = [f"n{number}" for number in range(count)]
    near = TOPOLOGIES[name](nodes)
    assert all(node in near[other] for node in nodes for other in near[node])
    reached = {nodes[0]}
    for _ in nodes:
        reached |= {other for node in reached for other in near[node]}
    assert reached == set(nodes)
