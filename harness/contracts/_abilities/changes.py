"""Lets the harness sleep until something changes, on a cluster that reports its changes.

Polling is cheap in real time. In a simulation, it is paid for each virtual second, although nothing else happens.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

IDLE_NS = 7 * 86_400 * 10**9
"""How long a generator waits that is woken by `Changes.findings`. It must name some time, so this is a week."""


class Signal:
    """Tells its listeners that something has happened."""

    def __init__(self) -> None:
        self._listeners: list[Callable[[], object]] = []

    def listen(self, listener: Callable[[], object]) -> None:
        self._listeners.append(listener)

    def forget(self, listener: Callable[[], object]) -> None:
        self._listeners.remove(listener)

    def fire(self) -> None:
        for listener in self._listeners:
            listener()


@dataclass(frozen=True, slots=True)
class Changes:
    """The signals of a cluster that reports its changes.

    - `state`: a program has started or exited, or a node was paused or resumed.
    - `sdk`: a program has written an SDK message.
    - `findings`: the harness has noticed something for which a generator may be waiting.
    """

    state: Signal = field(default_factory=Signal)
    sdk: Signal = field(default_factory=Signal)
    findings: Signal = field(default_factory=Signal)


def changes_of(cluster: object) -> Changes | None:
    """Returns the signals of a cluster, or None if the cluster must be polled."""
    found = getattr(cluster, "changes", None)
    return found if isinstance(found, Changes) else None


class Pacer:
    """Paces a loop that looks at something at a fixed interval, and skips the looks that could find nothing new.

    A look is needed if one of `signals` has fired since the previous look. Without a signal, every look is needed.
    """

    def __init__(self, *signals: Signal) -> None:
        self._is_polling = not signals
        self._changed = asyncio.Event()
        self._changed.set()
        for signal in signals:
            signal.listen(self._changed.set)

    async def wait(self, interval_s: float) -> None:
        """Returns at the next multiple of `interval_s` at which a look is needed."""
        if self._is_polling:
            await asyncio.sleep(interval_s)
            return
        now = asyncio.get_running_loop().time
        began_s = now()
        await self._changed.wait()
        await asyncio.sleep(interval_s - (now() - began_s) % interval_s)
        self._changed.clear()


def state_pacer(cluster: object, *others: Signal) -> Pacer:
    """Returns a pacer for a loop that looks at the programs of a cluster, and at what `others` announce."""
    changes = changes_of(cluster)
    return Pacer(changes.state, *others) if changes else Pacer()
