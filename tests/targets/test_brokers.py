"""Kafka and RabbitMQ: what clients get from real servers, what their errors mean, and runs in the simulator."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.admission import with_packages
from splitbrain.targets.kafka import wire
from splitbrain.targets.kafka.target import kafka
from splitbrain.targets.rabbitmq.target import rabbitmq
from tests.support.supervised import needs_supervisor
from tests.targets.installed import NEEDS
from tests.targets.outcomes import asked
from tests.targets.runs import run_plan

needs_kafka, needs_rabbitmq = NEEDS["kafka"], NEEDS["rabbitmq"]

NUMBERS = st.integers(-(2**63), 2**63)


def on_one_node(target: str, workload: str, test: Callable[[Callable[..., Awaitable[Any]]], Awaitable[None]]) -> None:
    """Gives the test a function that does operations on a real server."""
    plan = Plan.build({"target": target, "workload": {"name": workload, "keys": 1}, "nodes": 1, "cluster": "process"})
    with with_packages(resolve(plan)) as experiment:
        cluster = experiment.cluster(target)

        async def main() -> None:
            await cluster.create(experiment.target)
            await cluster.processes.start(cluster.nodes)
            await experiment.target.ready(cluster)
            await test(lambda *ops: asked(experiment.target, cluster, "n1", workload, *ops))

        cluster.run(main)


@pytest.mark.long
@pytest.mark.process
@needs_kafka
def test_kafka_has_what_it_acknowledged_and_not_what_it_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    async def test(do: Any) -> None:
        sends = [Operation("send", None, [["send", key, 10 + key]]) for key in range(3)]
        assert await do(*sends[:2]) == [[["send", 0, [0, 10]]], [["send", 1, [1, 11]]]]
        monkeypatch.setattr(wire, "crc32c", lambda data: 0)
        [(kind, error)] = await do(sends[2])
        assert (kind, error["code"]) == (Failed, "CORRUPT_MESSAGE")
        poll = Operation("poll", None, [["poll"]])
        _, *polled = await do(Operation("assign", None, [1, 2]), poll, poll)
        assert polled == [[["poll", {"1": [[1, 11]]}]], [["poll", {}]]]

    on_one_node("kafka", "log", test)


@pytest.mark.long
@pytest.mark.process
@needs_rabbitmq
def test_rabbitmq_delivers_in_order_and_returns_what_has_no_queue() -> None:
    async def test(do: Any) -> None:
        take = Operation("dequeue", 0)
        assert await do(Operation("enqueue", 0, 5), Operation("enqueue", 0, 6), take, take, take) == [5, 6, 5, 6, None]
        refused = await do(Operation("enqueue", 9, 7), Operation("dequeue", 9))
        assert [(kind, error["code"]) for kind, error in refused] == [(Failed, 312), (Failed, 404)]

    on_one_node("rabbitmq", "queue", test)


@pytest.mark.long
@needs_supervisor
@pytest.mark.parametrize(
    ("target", "workload"),
    [pytest.param("kafka", "log", marks=needs_kafka), pytest.param("rabbitmq", "queue", marks=needs_rabbitmq)],
)
def test_a_cluster_keeps_its_claim_in_the_simulator(tmp_path: Path, target: str, workload: str) -> None:
    load = {"name": workload, "keys": 2}
    outcome = run_plan(tmp_path, target=target, workload=load, nodes=2, time=3, settle=1)
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)


@pytest.mark.long
@needs_supervisor
@needs_kafka
def test_kafka_gives_each_transaction_an_epoch_and_serves_a_group(tmp_path: Path) -> None:
    outcome = run_plan(tmp_path, target="kafka", workload="stream", nodes=1, concurrency=3, time=4, settle=1)
    assert outcome.verdict is Verdict.PASS, (outcome.problem, outcome.claims)
    logs = "".join(file.read_text(errors="replace") for file in tmp_path.glob("**/logs/n1/*.log"))
    assert "transaction.version to 2" in logs


@pytest.mark.system
@given(NUMBERS, NUMBERS, st.integers(1, 60))
def test_a_batch_is_read_back_and_one_that_was_cut_off_is_skipped(key: int, value: int, missing: int) -> None:
    batch = wire.batch(key, value)
    assert list(wire.records(batch + batch[:-missing])) == [(0, key, value)]


def test_claims_follow_the_settings() -> None:
    assert "power" in kafka(sync="always").claims[0].nemeses - kafka().claims[0].nemeses
    for weak in (kafka(acks=1), kafka(unclean_election=True), rabbitmq(queues="mirrored")):
        assert not weak.claims[0].nemeses
    with pytest.raises(UsageError, match="acks"):
        kafka(acks=2)
