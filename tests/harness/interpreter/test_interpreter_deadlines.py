"""Deadlines: what happens when clients and nemeses do not answer in time, do not want to stop, or hang for good."""

import asyncio
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any

import pytest
from interpreter_fakes import MS, Fake, Stage, simulate, succeed

from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.generators import any, clients, each_thread, limit, nemesis, on, repeat
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.interpreter import workers

READ = Operation("read", key="x", value=5)
TIMEOUT = {"type": "timeout", "after_ms": 100.0}


def infos(stage: Stage) -> list[tuple[int | None, Any]]:
    return [(event.process, event.error) for event in stage.events if event.type is Type.INFO]


def now() -> int:
    return round(asyncio.get_running_loop().time() * 1e9)


STEPPED: dict[str, Any] = {"now": now, "close_timeout_ns": 100 * MS}
"""The interpreter's options under `run_stepped`."""


class SteppedLoop(asyncio.SelectorEventLoop):
    """A real event loop, which threads can wake, with a clock that is set by hand."""

    time_s = 0.0

    def time(self) -> float:
        return self.time_s


def run_stepped(main: Coroutine[Any, Any, Any], may_advance: Callable[[], bool] = lambda: True) -> None:
    """Like `asyncio.run`, but time passes in small steps and only while `may_advance()`, so no thread is ever late."""
    loop = SteppedLoop()

    def step() -> None:
        time.sleep(0.0005)  # lets other threads run
        if may_advance():
            loop.time_s += 0.005
        loop.call_soon(step)

    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        loop.call_soon(step)
        runner.run(main)


async def hang(client: Fake, op: Operation) -> Operation:
    await asyncio.sleep(3600)
    return op.ok()


async def swallow(client: Fake, op: Operation) -> Operation:
    """Takes no for no answer, five times over, then answers late."""
    for _ in range(5):
        try:
            await asyncio.sleep(0.15)
        except asyncio.CancelledError:
            continue
    return op.ok("too late")


async def stone(client: Fake, op: Operation) -> Operation:
    """Never ends, whatever one does."""
    while True:
        try:
            await asyncio.sleep(0.01)
        except asyncio.CancelledError:
            continue


def test_a_missed_deadline_is_info_and_the_thread_goes_on_at_once() -> None:
    stage = simulate(each_thread([READ] * 3), hang, timeout_ns=100 * MS, concurrency=3)
    assert sorted(infos(stage), key=lambda info: info[0] or 0) == [(process, TIMEOUT) for process in range(9)]
    assert 300 * MS <= stage.events[-1].time < 301 * MS
    assert stage.opened() == stage.closed() == 9


def test_every_deadline_is_kept_when_operations_begin_at_different_times() -> None:
    async def sometimes(client: Fake, op: Operation) -> Operation:
        if op.index % 5 == 0:
            await asyncio.sleep(3600)
        await asyncio.sleep(0.003)
        return op.ok(op.value)

    stage = simulate(limit(300, repeat(READ)), sometimes, timeout_ns=100 * MS, concurrency=20)
    begun = {event.process: event for event in stage.events if event.type is Type.INVOKE}
    late = [event.time - begun[event.process].time for event in stage.events if event.type is Type.INFO]
    assert len(late) > 20
    assert all(error == TIMEOUT for _, error in infos(stage))
    assert all(100 * MS <= length < 101 * MS for length in late), late


def test_a_client_that_swallows_its_cancellation_holds_up_nothing_and_is_not_heard() -> None:
    stage = simulate([READ, READ], swallow, timeout_ns=100 * MS, concurrency=1)
    assert [event.type.label for event in stage.events] == ["invoke", "info"] * 2
    assert [event.value for event in stage.events] == [5] * 4
    assert stage.opened() == stage.closed() == 2


@pytest.mark.system
def test_a_client_that_never_ends_is_left_behind_and_hangs_neither_the_run_nor_the_loop() -> None:
    stage = Stage(timeout_ms=100)
    # Closing a loop waits for all the tasks it knows.
    run_stepped(stage.interpret([READ], stone, concurrency=1, **STEPPED))
    assert infos(stage) == [(0, TIMEOUT)]


@pytest.mark.system
def test_too_many_hanging_calls_end_the_run(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(workers, "COUNT_MAX", 10)
    stage = Stage(timeout_ms=100)
    with pytest.raises(HarnessError, match="must stop when cancelled"):
        run_stepped(stage.interpret(repeat(READ), stone, concurrency=3, **STEPPED))


def test_a_deadline_while_opening_is_fail_since_nothing_was_sent() -> None:
    class Slow(Fake):
        async def open(self) -> None:
            await asyncio.sleep(3600)

    stage = Stage(timeout_ms=100)
    simulate([READ] * 2, stage=stage, clients=lambda node: Slow(node, succeed, stage.log), concurrency=1)
    assert [(event.process, event.type.label) for event in stage.events] == [(0, "invoke"), (0, "fail")] * 2
    assert stage.events[1].error == {"type": "no-client", "class": "TimeoutError", "message": "not open after 100.0 ms"}
    assert stage.log == []


def test_an_open_that_succeeds_too_late_is_closed_again() -> None:
    class Late(Fake):
        async def open(self) -> None:
            await asyncio.shield(asyncio.sleep(0.01))
            try:
                await asyncio.sleep(0.15)
            except asyncio.CancelledError:
                await asyncio.sleep(0.01)
            await super().open()

    stage = Stage(timeout_ms=100)
    simulate(READ, stage=stage, clients=lambda node: Late(node, succeed, stage.log), concurrency=1)
    assert stage.log == ["open n1", "close n1"]
    assert [event.type.label for event in stage.events] == ["invoke", "fail"]


def test_a_close_that_hangs_or_raises_holds_up_nothing(caplog: pytest.LogCaptureFixture) -> None:
    class Sticky(Fake):
        async def close(self) -> None:
            await super().close()
            if self.node == "n1":
                raise OSError("already gone")
            await asyncio.sleep(3600)

    async def crash(client: Fake, op: Operation) -> Operation:
        raise Indeterminate(None)

    stage = Stage(timeout_ms=100)
    simulate(each_thread([READ] * 3), stage=stage, clients=lambda node: Sticky(node, crash, stage.log))
    assert stage.opened() == stage.closed() == 9
    assert caplog.text.count("already gone") == 1


def test_a_nemesis_has_a_deadline_of_its_own() -> None:
    async def endless(op: Operation) -> Any:
        await asyncio.sleep(3600)

    async def fine(op: Operation) -> Any:
        await asyncio.sleep(0.15)
        return "done"

    stage = simulate(
        any(nemesis("endless", [Operation("cut")] * 2), nemesis("fine", Operation("kill")), clients(READ)),
        nemeses={"endless": endless, "fine": fine},
        timeout_ns=50 * MS,
        nemesis_timeout_ns=300 * MS,
    )
    assert [(e.process, e.f, e.error) for e in stage.events if e.type is Type.INFO] == [
        (-2, "kill", None),
        (-1, "cut", {"type": "timeout", "after_ms": 300.0}),
        (-1, "cut", {"type": "timeout", "after_ms": 300.0}),
    ]


# Blocking clients


class Blocking:
    """A client that blocks; its methods note the thread they ran on."""

    def __init__(self, log: list[str], invoke: Any) -> None:
        self._log = log
        self._invoke = invoke
        self.threads: set[int] = set()

    def open(self) -> None:
        self.threads.add(threading.get_ident())
        self._log.append("open")

    def invoke(self, op: Operation) -> Operation:
        self.threads.add(threading.get_ident())
        result: Operation = self._invoke(op)
        return result

    def close(self) -> None:
        self.threads.add(threading.get_ident())
        self._log.append("close")


async def closes(stage: Stage, count: int) -> None:
    """Waits until so many clients are closed."""
    async with asyncio.timeout(600):
        while stage.closed() < count:  # noqa: ASYNC110  # what it waits for happens on other threads
            await asyncio.sleep(0.01)


def test_a_blocking_client_runs_on_one_thread_of_its_own() -> None:
    made: list[Blocking] = []

    def slowly(op: Operation) -> Operation:
        time.sleep(0.02)
        return op.ok(op.value)

    stage = Stage()

    def make(node: str) -> Blocking:
        made.append(Blocking(stage.log, slowly))
        return made[-1]

    asyncio.run(stage.interpret(each_thread([READ] * 3), clients=make, concurrency=5))
    assert [event.type for event in stage.events[:5]] == [Type.INVOKE] * 5  # side by side
    assert [event.type for event in stage.events].count(Type.OK) == 15
    assert len(made) == 5 and all(len(client.threads) == 1 for client in made)
    assert len({next(iter(client.threads)) for client in made}) == 5
    assert threading.get_ident() not in set().union(*(client.threads for client in made))
    assert stage.opened() == stage.closed() == 5


@pytest.mark.parametrize(
    ("error", "type", "recorded"),
    [
        (Failed("no"), Type.FAIL, "no"),
        (Indeterminate("perhaps"), Type.INFO, "perhaps"),
        (OSError("broken"), Type.INFO, {"type": "exception", "class": "OSError", "message": "broken"}),
        (
            StopIteration("odd"),
            Type.INFO,
            {"type": "exception", "class": "RuntimeError", "message": "StopIteration: odd"},
        ),
    ],
)
def test_what_a_blocking_client_raises_counts_as_always(error: Exception, type: Type, recorded: Any) -> None:
    def invoke(op: Operation) -> Operation:
        raise error

    stage = Stage()
    asyncio.run(stage.interpret([READ] * 2, clients=lambda node: Blocking(stage.log, invoke), concurrency=1))
    assert [(event.type, event.error) for event in stage.events[1::2]] == [(type, recorded)] * 2
    assert stage.opened() == stage.closed()


class Gate:
    """Blocks threads until it is opened."""

    def __init__(self, stage: Stage) -> None:
        self._stage = stage
        self._blocked: list[int] = []
        self.opened = threading.Event()

    def block(self) -> None:
        self._blocked.append(threading.get_ident())
        self.opened.wait(60)

    def holds_all(self) -> bool:
        """Whether every operation invoked so far has reached the gate."""
        return len(self._blocked) == sum(event.type is Type.INVOKE for event in self._stage.events)


def test_a_blocking_client_that_never_returns_holds_up_nothing() -> None:
    stage = Stage(timeout_ms=100)
    gate = Gate(stage)

    def invoke(op: Operation) -> Operation:
        gate.block()
        return op.ok("too late")

    def make(node: str) -> Blocking:
        return Blocking(stage.log, invoke)

    async def main() -> None:
        await stage.interpret(on([0], [READ] * 3), clients=make, **STEPPED)
        assert infos(stage) == [(0, TIMEOUT), (3, TIMEOUT), (6, TIMEOUT)]
        assert stage.log == ["open"] * 3
        gate.opened.set()
        await closes(stage, 3)

    run_stepped(main(), gate.holds_all)
    assert stage.closed() == 3  # each by its own thread, once the call had returned
    assert [event.value for event in stage.events] == [5] * 6


def test_a_blocking_open_that_succeeds_too_late_is_closed_again() -> None:
    stage = Stage(timeout_ms=100)
    gate = Gate(stage)

    class Slow(Blocking):
        def open(self) -> None:
            gate.block()
            super().open()

    async def main() -> None:
        await stage.interpret(READ, clients=lambda node: Slow(stage.log, lambda op: op.ok()), concurrency=1, **STEPPED)
        gate.opened.set()
        await closes(stage, 1)

    run_stepped(main(), gate.holds_all)
    assert [event.type.label for event in stage.events] == ["invoke", "fail"]
    assert stage.log == ["open", "close"]


def test_a_thread_that_outlives_the_loop_does_no_harm() -> None:
    stage = Stage(timeout_ms=100)
    gate, done = Gate(stage), threading.Event()

    def invoke(op: Operation) -> Operation:
        gate.block()
        return op.ok()

    class Last(Blocking):
        def close(self) -> None:
            done.set()

    run_stepped(
        stage.interpret(READ, clients=lambda node: Last(stage.log, invoke), concurrency=1, **STEPPED), gate.holds_all
    )
    gate.opened.set()
    assert done.wait(60)
