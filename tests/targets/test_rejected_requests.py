"""A request that the system never accepts stops a search at once. The replies of a correct system never do."""

from __future__ import annotations

import sys
from collections.abc import Callable
from itertools import count, cycle
from pathlib import Path

import pytest

from splitbrain.harness.contracts.generators import clients, simulate, stagger, time_limit
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running.execution._clients.rejected_requests import Rejections
from splitbrain.targets.program._leader_answers import named_nodes, quotable
from tests.cli.conftest import Splitbrain
from tests.supervised import needs_supervisor

NODES = ("n1", "n2")
SECOND = 1_000_000_000

Status = Callable[[Operation], int]


def load(functions: str, status_of: Status) -> tuple[Rejections, list[Operation]]:
    """Runs a load of 200 operations, and returns its completions. Each write has a key of its own."""
    names, keys = cycle(functions.split()), count()

    def complete(op: Operation) -> Operation:
        op = op._replace(node=NODES[op.key // 2 % 2])
        status = status_of(op)
        error = None if status == 200 else {"type": "http", "status": status}
        return op._replace(type=Type.FAIL if error else Type.OK, error=error)

    rejections = Rejections(NODES, patience_s=60)
    requests = time_limit(2, clients(stagger(0.01, lambda _: Operation(next(names), next(keys)))))
    events = simulate(rejections.pausing(requests), complete=complete)
    return rejections, [event for event in events if event.type is not Type.INVOKE]


@pytest.mark.parametrize(
    ("functions", "wrong", "status"),
    [
        ("read write", "write", 404),
        ("read write", "read", 400),
        ("write cas", "cas", 405),
        ("transfer", "transfer", 404),
    ],
)
def test_a_wrong_request_is_given_up_after_few_attempts(functions: str, wrong: str, status: int) -> None:
    rejections, events = load(functions, lambda op: status if op.f == wrong else 200)
    assert rejections.final is events[-1] and events[-1].f == wrong
    assert 60 <= events[-1].time / SECOND < 70 and sum(event.f == wrong for event in events) < 60


CORRECT: dict[str, tuple[str, Status]] = {
    "standby": ("write", lambda op: 403 if op.node == "n2" else 200),
    "standby beside a starting primary": ("write", lambda op: 403 if op.node == "n2" else 503),
    "rate limit": ("write", lambda op: 429),
    "declined cas": ("write cas", lambda op: 412 if op.f == "cas" else 200),
    "cas declined with 404": ("write cas", lambda op: 404 if op.f == "cas" else 200),
    "absent keys": ("write read", lambda op: 404 if op.f == "read" else 200),
    "empty queue": ("enqueue dequeue", lambda op: 404 if op.f == "dequeue" else 200),
}


@pytest.mark.parametrize("name", CORRECT)
def test_the_load_of_a_correct_system_is_not_paused(name: str) -> None:
    rejections, events = load(*CORRECT[name])
    assert rejections.final is None and events[-1].time <= 2 * SECOND


def test_a_system_that_starts_slowly_gets_the_rest_of_its_load() -> None:
    rejections, events = load("write", lambda op: 404 if op.time < 55 * SECOND else 200)
    assert rejections.final is None and sum(event.type is Type.OK for event in events) > 100


def test_a_leader_is_recognized_in_an_address_or_a_url() -> None:
    names = {"n1": {"n1", "10.0.0.1"}, "n2": {"n2", "10.0.0.12"}}
    for answer in ("n1", "10.0.0.1:4647", "http://N1:2379/v3"):
        assert named_nodes({answer, "false"}, names) == ["n1"]
    assert named_nodes({"10.0.0.3:4647", "[broken"}, names) == []
    assert (quotable({"false", "id-77"}), quotable({"false", "0"})) == ("id-77", "")


TARGET = f"""\
command: [{sys.executable}, {Path(__file__).with_name("http_store.py")}, "{{address}}", "{{port}}"]
count: 1
ready_timeout: 10s
client:
  http:
    read-write:
      read: {{request: "GET /kv/{{key}}", done: {{200: body, 404: null}}}}
      write: {{request: "POST /kv/{{key}}", body: {{v: "{{value}}"}}}}
"""


@needs_supervisor
@pytest.mark.parametrize(("ready", "exit_code"), [("", 3), ("ready: {operation: write}", 4)], ids=["load", "ready"])
def test_the_search_stops_in_its_first_run_and_shows_the_request(tmp_path: Path, ready: str, exit_code: int) -> None:
    (tmp_path / "kv.yaml").write_text(TARGET + ready)
    done = Splitbrain(tmp_path)("test", "kv.yaml", "--budget", "1h", "--jobs", "1")
    headline, reason, request, reply, *_ = done.stdout.splitlines()
    assert done.returncode == exit_code and " in 1 run " in headline, done.stdout + done.stderr
    assert f"client.http.read-write.write ({tmp_path / 'kv.yaml'}:8)" in reason
    assert request.startswith("  request: POST /kv/") and '{"v": ' in request and reply.startswith("  reply:   501")
    assert "budget" not in done.stdout + done.stderr
