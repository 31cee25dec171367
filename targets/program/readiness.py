"""The checks that determine whether a node of a target file is ready for the load."""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress

from splitbrain.harness.contracts._described_requests import SentRequest, is_rejection
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate
from splitbrain.harness.contracts.cluster import RunsCommands
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.system import Command
from splitbrain.targets.request_errors import Unanswered

KEY = 999_999_999
"""The key of the operation that checks readiness. No workload uses this key."""

SUCCESSES = 3
"""The number of times in a row that the operation must succeed.

During startup, a system may serve one request and then stop responding for many seconds.
"""

ATTEMPT_S_MAX = 10.0
RETRY_S = 0.25

_LINE_BREAK = "\n"

Attempt = Callable[[], Awaitable[str | None]]
"""A function that attempts a check once. It returns None on success, and otherwise a description of the result."""

_closing: set[asyncio.Task[None]] = set()


async def wait_for(attempt: Attempt, failure: str, timeout_s: float, pause_s: float = RETRY_S) -> None:
    """Repeats `attempt` until it succeeds. After `timeout_s`, raises `NodeError` with a message that begins with
    `failure`."""
    last = "no response"
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            while (found := await attempt()) is not None:
                last = found or last
                await asyncio.sleep(pause_s)
            return
    raise NodeError(f"{failure} within {timeout_s:g} s; last result: {printable(last, keep=_LINE_BREAK)}")


async def run_command(cluster: RunsCommands, node: str, argv: tuple[str, ...]) -> str | None:
    """Runs a command that exits with 0 once `node` is ready."""
    try:
        finished = await cluster.execute(node, Command(argv, timeout_s=ATTEMPT_S_MAX))
    except NodeError as problem:  # the node may be waiting for its restart
        return str(problem)
    ending = "timed out" if finished.timed_out else f"ended with status {finished.status}"
    return f"{shlex.join(argv)} {ending}: {finished.output.strip()[-300:] or 'no output'}" if finished.status else None


async def perform(client: Client, op: Operation, request: SentRequest | None = None) -> str | None:
    """Opens a client, and performs an operation `SUCCESSES` times. Nothing is recorded in the history.

    A rejection quotes the `request`.
    """
    try:
        async with asyncio.timeout(ATTEMPT_S_MAX):
            await client.open()
            await client.invoke(op)
            for _ in range(SUCCESSES - 1):
                await asyncio.sleep(RETRY_S)
                await client.invoke(op)
    except (Failed, Indeterminate) as problem:
        error = problem.error if isinstance(problem.error, Mapping) else {}
        if request and is_rejection(error.get("status")):
            quoted = request.rejected(error["status"], error.get("text", ""))
            return f"it was rejected, so check {request.field}\n{quoted}"
        return str(problem.error)[:400]
    except (Unanswered, OSError) as problem:
        return str(problem)  # empty for a timeout
    finally:
        # Closing waits before it stops a shared client program, which the next attempt or the load can then reuse.
        _closing.add(task := asyncio.create_task(client.close()))
        task.add_done_callback(_closing.discard)
    return None
