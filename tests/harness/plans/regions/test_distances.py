"""Requests take as long as the layout says, on every cluster, with and without faults."""

from itertools import combinations
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.cluster import Shape
from splitbrain.harness.history.faults import Status, fault_spans
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from tests.harness.plans.regions.placed import ONE_NODE_EACH, THREE_REGIONS, median_ms, requests, run
from tests.support.supervised import needs_supervisor
from tests.support.tiers import examples, needs

pytestmark = pytest.mark.system

LOCAL_MS = 8
"""An upper bound on two rounds within one region of the simulator, with their syncs."""

SLOW_VIRGINIA = {"at": "2s", "lasts": "2s", "packet": {"targets": ["virginia"], "behaviours": "delay", "jitter": 0}}
"""A fault that adds 50 ms to the packets that n3 of `ONE_NODE_EACH` sends."""


@pytest.mark.parametrize("seed", range(examples(8, 200)))
def test_quorum_latencies_are_sums_of_round_trips(tmp_path: Path, seed: int) -> None:
    random = Random(seed)
    count = random.randint(3, 6)
    names = [f"r{number}" for number in range(random.randint(2, count))]
    homes = [*names, *random.choices(names, k=count - len(names))]
    home_of = {f"n{number}": home for number, home in enumerate(random.sample(homes, count), 1)}
    round_trips_ms = {frozenset(pair): random.randint(60, 400) for pair in combinations(names, 2)}
    regions = {
        name: {
            "nodes": [node for node, home in home_of.items() if home == name],
            "round_trip": {other: f"{round_trips_ms[frozenset((name, other))]}ms" for other in names[:position]},
        }
        for position, name in enumerate(names)
    }
    r, w = random.randint(1, count), random.randint(1, count)
    store = {"name": "quorum", "n": count, "r": r, "w": w, "write_back": False}
    workload = {"name": "read-write", "rate": 10 * count, "keys": 1}

    outcome = run(store, tmp_path, regions=regions, workload=workload, time="3s", seed=seed, expect=["availability"])

    assert outcome.verdict is Verdict.PASS
    found = requests(outcome.history)
    for node, home in home_of.items():
        nearest = sorted(round_trips_ms.get(frozenset((home, other)), 0) for other in home_of.values())
        for f, expected_ms in ("read", nearest[r - 1]), ("write", nearest[r - 1] + nearest[w - 1]):
            has_local_round = not nearest[r - 1] or (f == "write" and not nearest[w - 1])
            tolerance_ms = max(0.05 * expected_ms, LOCAL_MS if has_local_round else 0)
            assert median_ms(found, node, f) == pytest.approx(expected_ms, abs=tolerance_ms), (node, f)


@pytest.mark.parametrize(
    ("cluster", "tolerance"),
    [
        pytest.param("sim", 0.05, id="sim"),
        pytest.param({"name": "sim", "programs": True, "stall_reads": 0}, 0.1, id="programs", marks=needs_supervisor),
    ],
)
def test_a_packet_fault_adds_to_the_distance_and_healing_keeps_it(
    tmp_path: Path, cluster: Any, tolerance: float
) -> None:
    store = {"name": "quorum", "write_back": False}
    workload = {"name": "read-write", "rate": 20, "keys": 1, "mix": {"read": 1}}
    fields = {"regions": ONE_NODE_EACH, "cluster": cluster, "workload": workload, "concurrency": 9, "time": "6s"}

    history = run(store, tmp_path, script=[SLOW_VIRGINIA], expect=["linearizable"], **fields).history

    [fault] = fault_spans(history)
    assert fault.applied
    before = requests(history, 0, fault.injected_at_ns / 1e9 - 0.2)
    during = requests(history, fault.start_ns / 1e9, fault.end_ns / 1e9)
    after = requests(history, fault.healed_at_ns / 1e9)
    for found, node, sum_ms in (before, "n1", 120), (before, "n3", 76), (during, "n3", 126), (after, "n3", 76):
        assert median_ms(found, node) == pytest.approx(sum_ms, rel=tolerance)


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=getattr(pytest.mark, name)) for name in ("process", "docker")]
)
def test_real_nodes_keep_their_distance_through_a_packet_fault(name: Any) -> None:
    """There are only lower bounds, because a busy machine may add any delay."""
    experiment = resolve(Plan.build({"target": "quorum", "cluster": name, "regions": ONE_NODE_EACH}))
    cluster = experiment.cluster("distances")

    async def fastest_read_ms(node: str) -> float:
        connection, took_ns = await cluster.connect(node), []
        for _ in range(4):
            began_ns = cluster.now()
            await connection.call({"type": "read", "key": 0})
            took_ns.append(cluster.now() - began_ns)
        await connection.close()
        return min(took_ns) / 1e6

    async def main() -> None:
        await cluster.create(experiment.target, frozenset({"delay"}))
        await cluster.processes.start(cluster.nodes)
        await experiment.target.ready(cluster)
        assert await fastest_read_ms("n1") >= 120
        assert await fastest_read_ms("n3") >= 76
        evidence = await cluster.network.shape("packet-1", ["n3"], Shape(delay_ms=50))
        assert evidence["n3"].status is Status.APPLIED
        assert await fastest_read_ms("n3") >= 126
        await cluster.network.mend("packet-1")
        assert await fastest_read_ms("n3") >= 76
        await cluster.destroy()

    cluster.run(main)


@pytest.mark.parametrize("cluster", ["local", pytest.param("sim", marks=needs_supervisor)])
def test_a_message_between_maelstrom_programs_takes_half_the_round_trip(tmp_path: Path, cluster: str) -> None:
    forwarder = {
        "name": "maelstrom",
        "bin": str(Path(__file__).parents[3] / "targets" / "maelstrom_nodes" / "forwarder.py"),
    }
    regions = {"east": {"nodes": ["n1"], "round_trip": {"west": "200ms"}}, "west": {"nodes": ["n2"]}}
    workload = {"name": "echo", "rate": 10}
    outcome = run(forwarder, tmp_path, cluster=cluster, regions=regions, workload=workload, time="2s", settle="0s")
    assert min(request.latency_ms for request in requests(outcome.history) if request.is_ok) >= 99


@pytest.mark.parametrize("family", ["partition", "kill"])
def test_a_region_that_is_cut_off_or_lost_serves_nothing_while_the_others_do(tmp_path: Path, family: str) -> None:
    script = [{"at": "1s", "lasts": "5s", family: {"targets": ["hyderabad"]}}]
    outcome = run("quorum", tmp_path, regions=THREE_REGIONS, script=script, time="7s", expect=["linearizable"])
    assert outcome.verdict is Verdict.PASS
    served = {(request.invoked.node, request.is_ok) for request in requests(outcome.history, 1.1, 4)}
    assert served == {("n1", False), ("n2", False), ("n3", True), ("n4", True), ("n5", True)}


@pytest.mark.parametrize("store", ["raft", "paxos", "primary-backup", "quorum", "sloppy-quorum"])
def test_a_healthy_bundled_store_serves_every_request_across_oceans(tmp_path: Path, store: str) -> None:
    regions = {"sydney": {"nodes": ["n1"], "round_trip": {"dublin": "420ms"}}, "dublin": {"nodes": ["n2"]}}
    workload = {"name": "read-write", "rate": 2}
    outcome = run(store, tmp_path, regions=regions, workload=workload, expect=["availability"])
    assert outcome.verdict is Verdict.PASS


@pytest.mark.long
@pytest.mark.process
@pytest.mark.alone
@needs("etcd")
@needs_supervisor
def test_etcd_has_the_same_latencies_in_the_simulator_and_in_processes(tmp_path: Path) -> None:
    """The clusters may elect different leaders. With equal distances, that only permutes the regions."""
    regions = {
        "a": {"nodes": ["n1"], "round_trip": {"b": "100ms", "c": "100ms"}},
        "b": {"nodes": ["n2"], "round_trip": {"c": "100ms"}},
        "c": {"nodes": ["n3"]},
    }

    def latencies_ms(cluster: Any) -> list[float]:
        found = requests(run("etcd", tmp_path, regions=regions, cluster=cluster, time="15s").history)
        reads = [request for request in found if request.is_ok and request.invoked.f == "read"]
        latencies = []
        for node in sorted(("n1", "n2", "n3"), key=lambda node: median_ms(found, node, "write")):
            # A read may first wait for the round of an earlier read, so the median of reads varies by chance.
            latencies.append(min(read.latency_ms for read in reads if read.invoked.node == node))
            latencies.append(median_ms(found, node, "write"))
        return latencies

    simulated, real = latencies_ms({"name": "sim", "stall_reads": 0}), latencies_ms("process")
    assert simulated == pytest.approx([100, 100, 200, 200, 200, 200], rel=0.1)
    assert simulated == pytest.approx(real, rel=0.2)
