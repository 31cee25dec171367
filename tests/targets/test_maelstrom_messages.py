"""The messages that Maelstrom sends and accepts, and what their errors mean for an operation."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE, RpcError
from splitbrain.harness.node.wire import Numbering
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.maelstrom import Options, plan_of
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import record_and_judge
from splitbrain.targets.maelstrom import CLIENTS
from tests.support.supervised import needs_supervisor

NODES = Path(__file__).parent / "maelstrom_nodes"
ASSIGN, POLL = Operation("assign", None, [0]), Operation("poll", None, [["poll"]])


class Scripted:
    """A connection that gives these replies in order, and an open client that uses it."""

    def __init__(self, workload: str, *replies: dict[str, Any] | RpcError) -> None:
        self.replies = list(replies)
        self.requests: list[dict[str, Any]] = []
        self.client = CLIENTS[workload](self._connect)
        asyncio.run(self.client.open())

    async def _connect(self) -> Any:
        return self

    async def call(self, body: dict[str, Any]) -> dict[str, Any]:
        self.requests.append(body)
        reply = self.replies.pop(0)
        if isinstance(reply, RpcError):
            raise reply
        return {"type": f"{body['type']}_ok", **reply}

    def invoke(self, op: Operation) -> Any:
        return asyncio.run(self.client.invoke(op)).value


def run(tmp_path: Path, options: Options, cluster: str = "sim") -> Outcome:
    plan = plan_of(options, cluster, seed=1).model_copy(update={"settle": 0.0})
    folder = RunFolder.create(tmp_path, "maelstrom", plan.seed)
    folder.write(folder.plan, plan.to_yaml())
    return record_and_judge(resolve(plan), folder)


def run_kafka(tmp_path: Path, variation: str) -> Outcome:
    return run(tmp_path, Options("kafka", str(NODES / "kafka.py"), [variation], node_count=1, time_limit=1, rate=100))


@pytest.mark.parametrize(("workload", "field"), [("broadcast", "messages"), ("set", "value")])
def test_null_is_an_empty_list(workload: str, field: str) -> None:
    assert Scripted(workload, {field: None}).invoke(Operation("read")) == []


def test_a_poll_accepts_null_for_a_list_but_not_for_a_map() -> None:
    node = Scripted("log", {"offsets": {}}, {"msgs": {"0": None}}, {"msgs": None}, {"offsets": None})
    node.invoke(ASSIGN)
    assert node.invoke(POLL) == [["poll", {}]]
    for op in (POLL, Operation("committed", None, [0])):
        with pytest.raises(Indeterminate, match="must be an object"):
            node.invoke(op)


def test_a_poll_that_fails_keeps_the_position() -> None:
    first = {"msgs": {"0": [[0, 7]]}}
    node = Scripted("log", {"offsets": {}}, first, RpcError(TEMPORARILY_UNAVAILABLE, "busy"), {"msgs": {}})
    node.invoke(ASSIGN)
    assert node.invoke(POLL) == [["poll", {"0": [[0, 7]]}]]
    with pytest.raises(Failed):
        node.invoke(POLL)
    assert node.invoke(POLL) == [["poll", {}]]
    assert [request["offsets"]["0"] for request in node.requests[1:]] == [0, 1, 1]


@pytest.mark.system
@needs_supervisor
def test_a_refused_commit_loses_no_messages(tmp_path: Path) -> None:
    outcome = run_kafka(tmp_path, "refuses")
    assert outcome.verdict.value == "pass", outcome.claims
    assert outcome.stats["by_f"]["commit"]["fail"] > 0
    [note] = [note for note in outcome.notes if "namespaces are unavailable" not in note]
    assert "code 11" in note, "a pass quotes the refusals"


@pytest.mark.system
@needs_supervisor
def test_an_offset_that_was_never_committed_fails(tmp_path: Path) -> None:
    outcome = run_kafka(tmp_path, "ahead")
    assert outcome.verdict.value == "fail"
    assert {anomaly.type for anomaly in outcome.claims[0].anomalies} == {"commit-ahead"}


@pytest.mark.long
@needs_supervisor
def test_forgotten_commits_are_noted(tmp_path: Path) -> None:
    outcome = run_kafka(tmp_path, "forgets")
    assert outcome.verdict.value == "pass", outcome.claims
    assert "behind an acknowledged commit" in " ".join(outcome.notes)


@pytest.mark.parametrize("envelope", [{}, {"id": None}, {"id": 9}])
def test_numbering_changes_only_the_id(envelope: dict[str, Any]) -> None:
    message = {"src": "n1", "dest": "n2", "body": {"type": "x", "id": "é{"}}
    numbered, line = Numbering(), f" {json.dumps(message | envelope, ensure_ascii=False)}\n".encode()
    for expected in (1, 2):
        result = numbered(line)
        assert json.loads(result) == message | {"id": expected}
        assert (result.count(b'"id"'), result.count(b"\n")) == (2, 1)


@pytest.mark.system
@pytest.mark.long(but=["local"])
@pytest.mark.parametrize(
    "cluster",
    ["local", pytest.param("sim", marks=needs_supervisor), pytest.param("process", marks=pytest.mark.process)],
)
def test_messages_between_nodes_have_an_id(tmp_path: Path, cluster: str) -> None:
    options = Options("echo", str(NODES / "forwarder.py"), node_count=2, time_limit=3, rate=20)
    outcome = run(tmp_path, options, cluster)
    assert outcome.verdict.value == "pass", (outcome.problem, outcome.claims)
