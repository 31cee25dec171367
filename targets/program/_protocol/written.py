"""Notices reads of values that no client has sent, in a database that was empty before the load.

Many default claims, such as `lost-writes` and `converges`, look only at the final reads. The operation keeps its
outcome and its value, so that the other checkers see it too, and gains the error of a wrong answer.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any

from splitbrain.harness.contracts import payloads
from splitbrain.harness.contracts._replies import OfClient
from splitbrain.harness.contracts.client import Client, Failed, SyncClient, WrongAnswer
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution.interpreter.workers import asynchronous

WORKLOADS = ("register", "read-write", "lock", "fenced-lock", "set", "append", "txn", "long-fork")
"""The workloads whose reads return values as they were written. The checkers of queues and logs see every message."""


class Written:
    """The values that the clients of one run have sent to each key, whatever the outcome."""

    def __init__(self) -> None:
        self._values: defaultdict[Any, set[int]] = defaultdict(set)

    def note(self, op: Operation) -> None:
        if op.f == "txn":
            writes = [(key, value) for f, key, value in op.value if f != "r"]
        else:
            writes = [(op.key, op.value[1] if op.f == "cas" else op.value)]
        for key, value in writes:
            self._values[key].update(_elements(value))

    def objection(self, key: Any, result: Any) -> dict[str, str]:
        """Returns the error for a result with a value that was not sent to the key. Otherwise the error is empty."""
        sent = self._values[key]
        for value in _elements(result):
            if type(value) is not int or value not in sent:
                return dict(WrongAnswer(f"no client wrote {value!r:.200} to key {key}").error)
        return {}


class WatchfulClient:
    """A client that compares the results of another with what was `written`."""

    def __init__(self, client: Client | SyncClient, node: str, written: Written) -> None:
        self._client = asynchronous(client, name=f"client of {node}", loop=asyncio.get_running_loop())
        self._written = written

    @property
    def server(self) -> str | None:
        return OfClient(self._client).server

    async def open(self) -> None:
        await self._client.open()

    async def close(self) -> None:
        await self._client.close()

    async def invoke(self, op: Operation) -> Operation:
        self._written.note(op)
        try:
            done = await self._client.invoke(op)
        except Failed as refusal:
            if isinstance(refusal.error, Mapping):
                refusal.error = {**refusal.error, **self._written.objection(op.key, refusal.error.get("current"))}
            raise
        for key, result in _reads(done):
            if error := self._written.objection(key, result):
                return done._replace(error=error)
        return done


def _reads(done: Operation) -> Iterator[tuple[Any, Any]]:
    if done.f == "read":
        yield done.key, done.value
    elif done.f == "txn":
        yield from ((key, result) for f, key, result in done.value if f == "r")


def _elements(value: Any) -> list[Any]:
    if value is None:
        return []
    elements = value if isinstance(value, list) else [value]
    return list(map(payloads.identify, elements)) if payloads.in_use() else elements
