"""The interpreter on virtual time: exact, instant, and the same every time."""

import asyncio
import hashlib
import os
import subprocess
import sys
from pathlib import Path
from random import Random
from typing import Any

import pytest
from interpreter_fakes import MS, Fake, Stage, simulate

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.generators import (
    any,
    clients,
    cycle,
    delay,
    each_thread,
    limit,
    mix,
    nemesis,
    phases,
    repeat,
    sleep,
    stagger,
    time_limit,
    until_ok,
)
from splitbrain.harness.history.operation import Operation, Type

READ, WRITE = Operation("read", key="x"), Operation("write", key="x", value=1)
S = 1_000_000_000


def eventful() -> Stage:
    """A minute of everything: slow answers, failures, crashes, time-outs, nemeses, phases."""
    chance = Random(3)

    async def invoke(client: Fake, op: Operation) -> Operation:
        await asyncio.sleep(chance.random() * 0.11)
        if chance.random() < 0.1:
            raise OSError("broken")
        return op.ok(chance.random())

    async def fault(op: Operation) -> Any:
        await asyncio.sleep(chance.random())
        return {"fault": op.f}

    def faults(name: str) -> Any:
        return nemesis(name, cycle([sleep(2), Operation(f"start-{name}"), sleep(1), Operation(f"stop-{name}")]))

    return simulate(
        phases(
            time_limit(
                60, any(clients(stagger(0.02, mix(repeat(READ), repeat(WRITE)))), faults("cut"), faults("kill"))
            ),
            clients(each_thread(until_ok(repeat(READ)))),
        ),
        invoke,
        concurrency=7,
        nemeses={"cut": fault, "kill": fault},
        timeout_ns=100 * MS,
    )


@pytest.mark.system
def test_equal_seeds_give_equal_histories() -> None:
    first, second = eventful(), eventful()
    assert first.events == second.events
    assert first.log == second.log
    assert len(first.events) > 5_000
    assert sum(event.error["type"] == "timeout" for event in first.events if event.error) > 100


def digest(stage: Stage) -> str:
    return hashlib.sha256(repr(stage.events).encode()).hexdigest()


@pytest.mark.long
def test_histories_do_not_depend_on_hashes_or_addresses() -> None:
    here = Path(__file__).parent
    script = "import test_interpreter_virtual as test; print(test.digest(test.eventful()))"
    path = os.pathsep.join(map(str, [here, here.parent.parent]))
    digests = {
        subprocess.run(
            [sys.executable, "-c", script],
            env={**os.environ, "PYTHONPATH": path, "PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for seed in ("1", "2")
    }
    assert len(digests) == 1


def test_times_are_exact() -> None:
    stage = simulate(limit(3, delay(0.001_000_001, repeat(READ))))
    assert [event.time for event in stage.events if event.type is Type.INVOKE] == [0, 1_000_001, 2_000_002]


def test_a_deadline_is_exact() -> None:
    async def hang(client: Fake, op: Operation) -> Operation:
        await asyncio.sleep(3600)
        return op.ok()

    stage = simulate([READ, sleep(0.5), READ, READ], hang, concurrency=2, timeout_ns=S)
    assert [event.time for event in stage.events if event.type is Type.INFO] == [S, S * 3 // 2, 2 * S]


@pytest.mark.system
def test_the_rate_is_kept_to_the_operation() -> None:
    stage = simulate(time_limit(10, delay(1 / 200, repeat(READ))))
    assert sum(event.type is Type.OK for event in stage.events) == 2_000


def test_a_blocking_client_cannot_live_in_virtual_time() -> None:
    class Blocking:
        def open(self) -> None: ...

        def invoke(self, op: Operation) -> Operation:
            return op.ok()

        def close(self) -> None: ...

    with pytest.raises(Unsupported, match="is synchronous, which the simulator does not support"):
        simulate(READ, clients=lambda node: Blocking())


@pytest.mark.parametrize(("error", "outcome"), [(Failed, Type.FAIL), (Indeterminate, Type.INFO), (None, Type.INFO)])
def test_an_unsuccessful_operation_keeps_what_its_own_attempt_has_learned(error: Any, outcome: Type) -> None:
    async def invoke(client: Any, op: Operation) -> Operation:
        if op.f == "read":
            client.partial_completion = op._replace(value="half")
        if error:
            raise error("no")
        await asyncio.sleep(1)
        return op.ok()

    stage = simulate(clients([READ, WRITE]), invoke, concurrency=1, timeout_ns=100 * MS)
    assert [(event.type, event.value) for event in stage.events[1::2]] == [(outcome, "half"), (outcome, 1)]
