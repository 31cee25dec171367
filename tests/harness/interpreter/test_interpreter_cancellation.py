"""Ctrl-C and its like: clients closed, the history consistent, in bounded time."""

import asyncio
import signal
import threading
from collections.abc import Awaitable, Callable

import pytest
from interpreter_fakes import Fake, Stage, check

from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.generators import any, clients, nemesis, repeat
from splitbrain.harness.history.operation import Operation, Type

READ = Operation("read", key="x", value=5)


async def hang(client: Fake, op: Operation) -> Operation:
    await asyncio.sleep(3600)
    return op.ok()


def now() -> int:
    return round(asyncio.get_running_loop().time() * 1e9)


def in_virtual_time(main: Callable[[], Awaitable[Stage]]) -> Stage:
    """Runs a scene that must end within five seconds."""
    loop = SimLoop()
    try:
        stage = loop.run_until_complete(main())
        assert loop.time() < 5
        return stage
    finally:
        loop.close()


def consistent(stage: Stage) -> None:
    """Every invocation has its completion; those cut off are `info`."""
    assert stage.notebook.open == 0
    assert stage.opened() > 0
    check(stage)
    cut_off = [event for event in stage.events if event.error == {"type": "cancelled"}]
    assert cut_off and all(event.type is Type.INFO and event.value == 5 for event in cut_off)


def test_cancellation_closes_all_clients_and_completes_what_is_open() -> None:
    async def endless(op: Operation) -> None:
        await asyncio.sleep(3600)

    async def main() -> Stage:
        stage = Stage()
        run = asyncio.create_task(
            stage.interpret(
                any(clients(repeat(READ)), nemesis(0, READ)),
                hang,
                concurrency=20,
                nemeses={"endless": endless},
                now=now,
            )
        )
        await asyncio.sleep(0.05)
        run.cancel()
        with pytest.raises(asyncio.CancelledError):
            await run
        assert asyncio.all_tasks() == {asyncio.current_task()}
        return stage

    consistent(in_virtual_time(main))


@pytest.mark.system
def test_an_interrupt_from_the_keyboard_closes_all_clients() -> None:
    stage = Stage()
    timer = threading.Timer(0.1, signal.pthread_kill, (threading.get_ident(), signal.SIGINT))

    async def hang_until_interrupted(client: Fake, op: Operation) -> Operation:
        if timer.ident is None:
            timer.start()
        return await hang(client, op)

    with pytest.raises(KeyboardInterrupt):
        asyncio.run(stage.interpret(repeat(READ), hang_until_interrupted))
    timer.join()
    consistent(stage)


def test_a_second_cancellation_does_not_wait_for_clients_that_will_not_close() -> None:
    class Sticky(Fake):
        async def close(self) -> None:
            await super().close()
            await asyncio.sleep(3600)

    async def main() -> Stage:
        stage = Stage()
        run = asyncio.create_task(
            stage.interpret(
                repeat(READ),
                clients=lambda node: Sticky(node, hang, stage.log),
                close_timeout_ns=10**12,
                now=now,
            )
        )
        await asyncio.sleep(0.05)
        run.cancel()
        await asyncio.sleep(0.05)
        assert not run.done()
        run.cancel()
        with pytest.raises(asyncio.CancelledError):
            await run
        return stage

    consistent(in_virtual_time(main))
