"""What the servers' own copies show after a failover: the best standby, and a former primary that serves nobody."""

import asyncio
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import chain, count, cycle
from types import SimpleNamespace
from typing import Any

import pytest

from splitbrain.harness.basics.plugins import adapted
from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.contracts.client import Failed
from splitbrain.harness.contracts.target import Position, Target
from splitbrain.harness.faults.promotion import Standbys, catch_up, examine_standbys
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.observers import replicas
from splitbrain.harness.verdicts.failovers import PRIMARY
from tests.support.histories import Script, record

DOWN = object()


class Reader:
    """A connection to a server whose only key has `value`."""

    def __init__(self, value: Any) -> None:
        self._value = value

    async def open(self) -> None:
        if self._value is DOWN:
            raise Failed({"type": "not-sent", "text": "connection refused"})

    async def invoke(self, op: Operation) -> Operation:
        return op.ok(self._value)

    async def close(self) -> None:
        pass


def experiment(answers: Mapping[str, Iterator[Any]]) -> Any:
    """Each new client of a node gets that node's next answer."""
    plan = SimpleNamespace(workload=SimpleNamespace(name="set"), value_size=0, timeout=1)
    target = SimpleNamespace(client=lambda _workload, _cluster, node: Reader(next(answers[node])))
    system, load = SimpleNamespace(serving=list(answers)), SimpleNamespace(has_clients=True)
    return SimpleNamespace(plan=plan, target=adapted(target, Target), system=system, load=load)


def virtually(work: Any) -> Any:
    with asyncio.Runner(loop_factory=SimLoop) as runner:
        return runner.run(work)


def reporting(subject: Any, answers: Mapping[str, Iterator[Position | None]]) -> Any:
    """Each question to a node gets that node's next answer."""

    async def ask(node: str) -> Position | None:
        return next(answers[node])

    subject.target.positions = lambda _cluster: {node: partial(ask, node) for node in answers}
    return subject


def examined(copies: Mapping[str, Any], running: str = "abc", **positions: Position | None) -> Standbys:
    script = (
        Script().op(1, f="write", key=0, value=7).op(2, f="write", key=0, value=3).op(3, f="cas", key=0, value=[3, 5])
    )
    subject = experiment({node: cycle([value]) for node, value in copies.items()})
    reporting(subject, {node: cycle([position]) for node, position in positions.items()})
    return virtually(examine_standbys(subject, None, script.history(), list(copies), list(running)))


def test_a_list_counts_by_its_length_and_a_value_by_its_place_among_the_writes() -> None:
    assert examined({"a": [1], "b": [1, 2, 3], "c": []}).progress == {"a": 1, "b": 3, "c": 0}
    assert examined({"a": 7, "b": 5, "c": 3}).progress == {"a": 1, "b": 3, "c": 2}


def test_a_standby_that_is_down_or_does_not_answer_is_named() -> None:
    assert examined({"a": 7, "b": DOWN, "c": 5}, running="ab") == Standbys({"a": 1}, ["b", "c"])
    assert examined({"a": DOWN}) == Standbys({})


def test_what_a_standby_has_received_outranks_what_it_shows() -> None:
    copies = {"a": [1, 2], "b": [1], "c": [1, 2, 3], "proxy": [1, 2, 3]}
    assert examined(copies, a=Position(20), b=Position(30), c=None) == Standbys({"a": 20, "b": 30}, ["c"])


@pytest.mark.parametrize("positions", [{"a": None, "b": None}, {"a": Position(20, "x"), "b": Position(30, "y")}])
def test_without_comparable_positions_the_choice_is_a_guess(positions: dict[str, Any]) -> None:
    assert examined({"a": [1, 2], "b": [1]}, **positions) == Standbys({"a": 2, "b": 1}, ["a", "b"])


@pytest.mark.parametrize(
    ("backlogs", "has_caught_up", "waited_s"),
    [
        pytest.param([0], True, 0, id="applied"),
        pytest.param(range(200, -1, -1), True, 20, id="slow"),
        pytest.param(chain([9], cycle([8])), False, 10, id="stuck"),
        pytest.param(count(1), False, 60, id="falls-behind"),
    ],
)
def test_a_promotion_waits_while_the_standby_applies(backlogs: Any, has_caught_up: bool, waited_s: float) -> None:
    subject = reporting(experiment({}), {"a": (Position(1000, backlog=backlog) for backlog in backlogs)})

    async def wait() -> tuple[bool, float]:
        clock = asyncio.get_running_loop().time
        began_s = clock()
        return await catch_up(subject, None, "a", 60), clock() - began_s

    assert virtually(wait()) == (has_caught_up, pytest.approx(waited_s, abs=0.3))


OLD, NEW = [1, 2], [1, 3]

_CASES = {
    "behind-a-proxy": ({"proxy": [NEW]}, {"old": OLD}, ["old"]),
    "fenced": ({"proxy": [NEW]}, {"old": DOWN}, ["old"]),
    "with-its-standby": ({"proxy": [NEW]}, {"old": OLD, "other": OLD}, ["old", "other"]),
    "another-standby-is-stuck": ({"proxy": [NEW]}, {"old": OLD, "other": [1]}, ["old"]),
    "has-rejoined": ({"proxy": [NEW]}, {"old": NEW, "other": OLD}, []),
    "the-proxy-takes-turns": ({"proxy": [NEW, NEW, OLD]}, {"old": OLD}, []),
    "a-second-proxy-has-not-followed": ({"proxy": [NEW], "second": [OLD]}, {"old": OLD}, []),
    "the-proxy-serves-nobody": ({"proxy": [DOWN]}, {"old": OLD}, []),
    "has-clients-of-its-own": ({"old": [NEW]}, {"old": OLD}, []),
}


@pytest.mark.parametrize("name", _CASES)
def test_a_former_primary_is_detached_only_if_no_client_gets_its_data(name: str) -> None:
    answers, copies, expected = _CASES[name]
    reports = [{"primaries": ["old"]}, {"former": "old", "successor": "new"}]
    history = record(
        [(Operation(PRIMARY, None, report, -3, Type.INFO, time), None) for time, report in enumerate(reports)]
    )
    readers = {server: partial(Reader, value) for server, value in {"new": NEW, **copies}.items()}
    subject = experiment({node: cycle(values) for node, values in answers.items()})
    found = replicas.detached_servers(subject, None, history, readers, {"key 0": Operation("read", 0)}, 1)
    assert sorted(virtually(found)) == expected
