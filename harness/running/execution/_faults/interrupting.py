"""Lets faults wait for an operator command, in order to interrupt it.

A compaction or a failover takes a small share of a run, so a fault at a random time rarely hits one.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from splitbrain.harness.contracts.cluster import Cluster, whole

_LEAD_S = 0.005
"""The time between the announcement of a command and its start, in which an aimed fault is armed."""

_GUESS_S = 0.1
"""The assumed duration of a command that has never run."""

_GROWTH = 4
"""A command that was interrupted is assumed to take this many times as long as it ran."""


@dataclass(slots=True)
class Running:
    """An operator command in progress. `expected_s` is its likely duration.

    `completed` is set once the command has succeeded, and `is_interrupted` once a fault that waited for it is due.
    `crashed` is set once a fault takes its node down.
    """

    name: str
    node: str
    expected_s: float
    completed: bool = False
    is_interrupted: bool = False
    ended: asyncio.Event = field(default_factory=asyncio.Event)
    crashed: asyncio.Event = field(default_factory=asyncio.Event)

    async def progress(self, share: float) -> None:
        """Waits until the given share of the expected duration has passed, or until the command ends."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self.ended.wait(), _LEAD_S + share * self.expected_s)


class CommandBoard:
    """The announcements of a cluster's operator commands. `gap_s` is the longest time between two commands."""

    def __init__(self) -> None:
        self.gap_s = 0.0
        self._latest: Running | None = None
        self._waiting: list[asyncio.Future[Running]] = []
        self._measured_s: dict[str, float] = {}
        self._guessed_s: dict[str, float] = {}

    @asynccontextmanager
    async def announce(self, name: str, node: str) -> AsyncIterator[Running]:
        """Wakes the waiting faults, and measures the command that the `with` block runs."""
        guess_s, now = self._guessed_s.get(name, _GUESS_S), asyncio.get_running_loop().time
        self._latest = running = Running(name, node, self._measured_s.get(name, guess_s))
        for waiter in self._waiting:
            if not waiter.done():
                waiter.set_result(running)
        await asyncio.sleep(_LEAD_S)
        began_s = now()
        try:
            yield running
        finally:
            running.ended.set()
        if running.completed:
            self._measured_s[name] = now() - began_s
        self._guessed_s[name] = max(guess_s, _GROWTH * (now() - began_s))

    def note_crash(self, nodes: Collection[str]) -> None:
        """Tells the command in progress if its node is among those that a fault takes down."""
        if self._latest and self._latest.node in nodes:
            self._latest.crashed.set()

    async def next(self, patience_s: float) -> Running | None:
        """Waits for the next command. Returns None if none is announced within `patience_s` seconds."""
        waiter: asyncio.Future[Running] = asyncio.get_running_loop().create_future()
        self._waiting.append(waiter)
        try:
            return await asyncio.wait_for(waiter, patience_s)
        except TimeoutError:
            return None
        finally:
            self._waiting.remove(waiter)


_boards: WeakKeyDictionary[Cluster, CommandBoard] = WeakKeyDictionary()


def board_of(cluster: Cluster) -> CommandBoard:
    """Returns the board that all views of a cluster share."""
    return _boards.setdefault(whole(cluster), CommandBoard())
