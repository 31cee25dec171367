"""Support for nesting nodes inside another node. Nesting combines existing stores into one system.

A part is a complete node that shares its machine's clocks, disk and random number generator. A part communicates with
the parts of the same name on other machines. The messages have the form `{"type": "part", "part": name, "body": ...}`,
and the enclosing node unwraps them. Parts share a disk, so their file names must differ. The enclosing node receives
client requests and calls the handlers of its parts.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from splitbrain.harness.node import Body, Clock, Disk, Host, TimerHandle

T = TypeVar("T")


class PartHost:
    """The runtime environment (`harness.node.Host`) of a node that runs inside another node."""

    def __init__(self, host: Host, part: str) -> None:
        self.name: str = host.name
        self.nodes: tuple[str, ...] = host.nodes
        self.clock: Clock = host.clock
        self.disk: Disk = host.disk
        self.random: random.Random = host.random
        self._host = host
        self._part = part

    def send(self, dest: str, body: Body) -> None:
        self._host.send(dest, {"type": "part", "part": self._part, "body": body})

    def call_later(self, seconds: float, callback: Callable[[], object]) -> TimerHandle:
        return self._host.call_later(seconds, callback)

    def run(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        return self._host.run(coroutine)

    def log(self, text: str) -> None:
        self._host.log(f"{self._part}: {text}")
