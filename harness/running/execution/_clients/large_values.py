"""Translates between a workload's integers and the payloads that clients send; see `harness.contracts.payloads`."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Any

from splitbrain.harness.contracts import payloads
from splitbrain.harness.contracts._replies import OfClient
from splitbrain.harness.contracts.client import Client, Failed, SyncClient
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running.execution.interpreter.workers import asynchronous

_Convert = Callable[[Any], Any]


class PayloadClient:
    """A client that passes payloads to another client, and identifies the payloads that it gets back."""

    def __init__(self, client: Client | SyncClient, node: str) -> None:
        self._client = asynchronous(client, name=f"client of {node}", loop=asyncio.get_running_loop())

    @property
    def server(self) -> str | None:
        return OfClient(self._client).server

    @property
    def timeout_details(self) -> Mapping[str, Any]:
        return OfClient(self._client).timeout_details

    async def open(self) -> None:
        await self._client.open()

    async def close(self) -> None:
        await self._client.close()

    async def invoke(self, op: Operation) -> Operation:
        try:
            done = await self._client.invoke(op._replace(value=_converted(op.f, op.value, payloads.payload)))
        except Failed as refusal:
            raise Failed(_identified(refusal.error)) from refusal
        if done.type is not Type.OK:
            return done._replace(value=op.value, error=_identified(done.error))
        return done._replace(value=_converted(op.f, done.value, payloads.identify))


def _identified(error: Any) -> Any:
    if isinstance(error, Mapping) and error.get("current") is not None:
        return {**error, "current": payloads.identify(error["current"])}
    return error


def _converted(f: str, value: Any, convert: _Convert) -> Any:
    """Converts the stored values within the value of an operation. Keys and offsets stay as they are."""
    if value is None or f in ("assign", "commit", "committed"):
        return value
    if f in ("send", "poll"):
        return [_log_step(step, convert) for step in value]
    return [convert(one) for one in value] if isinstance(value, list | tuple) else convert(value)


def _log_step(step: Any, convert: _Convert) -> Any:
    match step:
        case ["send", key, [offset, message]]:
            return ["send", key, [offset, convert(message)]]
        case ["send", key, message]:
            return ["send", key, convert(message)]
        case ["poll", Mapping() as logs]:
            return ["poll", {key: [[offset, convert(one)] for offset, one in log] for key, log in logs.items()}]
    return step
