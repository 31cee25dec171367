"""Faults on the connections between simulated programs, and on single messages of those connections."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict
from typing import Any

from splitbrain.harness.clusters.supervised.control import Control
from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.contracts.dependencies import CLIENTS, Dependency, Disruption, Intercepted, Interception
from splitbrain.harness.contracts.errors import check_nodes
from splitbrain.harness.contracts.faults import Evidence, Status

_RECENT_MS = 10_000
"""The time for which a dependency, or a kind of message, counts as in use."""

_POLL_S = 0.005
_POLL_SHARE = 0.01
"""In a wait without a limit, the pause between polls grows by this fraction of the time so far."""


class Dependencies:
    """The part of the simulated network that implements the protocols of `harness.contracts.dependencies`."""

    def __init__(self, control: Control, nodes: Sequence[str]) -> None:
        self._control = control
        self._nodes = nodes
        self._disruptions: dict[str, Disruption] = {}
        self._interceptions: set[str] = set()

    async def dependencies(self) -> Sequence[Dependency]:
        links = self._control.ask("dependencies", recent_ms=_RECENT_MS, idle=True)
        return sorted((caller, callee) for caller, callee in links if HARNESS not in (caller, callee))

    async def conversations(self) -> Sequence[Dependency]:
        links = self._control.ask("dependencies", recent_ms=_RECENT_MS)
        return sorted((_named(caller), callee) for caller, callee in links if callee != HARNESS)

    async def requests(self) -> Sequence[tuple[str, int, int, int]]:
        """See `harness.contracts._load.command_suite.CountsRequests`."""
        return [(node, age_ns, sent, served) for node, age_ns, sent, served in self._control.ask("requests")]

    async def reach(self) -> Mapping[str, Any]:
        """See `harness.running.execution._loads.commands.requests.SeesReach`."""
        found: Mapping[str, Any] = self._control.ask("requests", reach=True)
        return found

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        check_nodes(self._nodes, [node for link in links for node in link if node != CLIENTS])
        if CLIENTS not in self._nodes:
            links = _simulated(links)
        found = self._control.ask("disrupt", fault=fault, links=links, **asdict(disruption))
        self._disruptions[fault] = disruption
        callers: dict[str, list[str]] = {}
        for caller, callee, _ in found:
            callers.setdefault(callee, []).append(_named(caller))
        return {callee: Evidence(Status.APPLIED, {"callers": names}) for callee, names in callers.items()}

    async def intercept(self, fault: str, links: Sequence[Dependency], how: Interception) -> Intercepted | None:
        """Waits for the kind of message that the supervisor picks. After half of the time, any message will do."""
        self._interceptions.add(fault)
        self._control.ask(
            "intercept",
            fault=fault,
            links=_simulated(links),
            message=how.message,
            action=how.action,
            after_ms=how.after_ms,
            seed=how.seed,
            recent_ms=_RECENT_MS,
            selective_ms=0 if how.until else how.patience_s * 1000 / 2,
        )
        pauses = how.action.startswith("pause")
        try:
            for wait in _waits(how):
                await wait
                hit = self._control.ask("intercepted", fault=fault)
                if hit and not (pauses and hit["after_ms"] is None):
                    break
        except asyncio.CancelledError:
            if pauses and (hit := self._release(fault)) and hit["after_ms"] is not None:
                self._control.ask("resume", node=hit[how.action.removeprefix("pause-")])
            raise
        if pauses or not hit:
            self._release(fault)
        if not hit or (pauses and hit["after_ms"] is None):
            return None
        return Intercepted(_named(hit["caller"]), hit["callee"], hit["port"], hit["bytes"])

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a disruption or an interception. Ignores unknown fault ids."""
        if fault in self._interceptions and (hit := self._release(fault)):
            return {hit["callee"]: Evidence(Status.APPLIED, {"messages": 1, "held_ms": hit["after_ms"]})}
        if (disruption := self._disruptions.pop(fault, None)) is None:
            return {}
        counts: Counter[str] = Counter()
        for _, callee, count in self._control.ask("restore", fault=fault):
            counts[callee] += count
        return {callee: Evidence(Status.APPLIED, {disruption.counter: count}) for callee, count in counts.items()}

    def _release(self, fault: str) -> Any:
        self._interceptions.discard(fault)
        return self._control.ask("release", fault=fault)


def _waits(how: Interception) -> Iterator[Awaitable[None]]:
    """Yields the wait before each poll for an intercepted message."""
    if how.until is None:
        yield from (asyncio.sleep(_POLL_S) for _ in range(max(1, round(how.patience_s / _POLL_S))))
        return
    pause_s = _POLL_S
    while not how.until.is_set():
        yield _sleep_unless(how.until, pause_s)
        pause_s *= 1 + _POLL_SHARE
    yield asyncio.sleep(_POLL_S)  # the pause of a node may still be due


async def _sleep_unless(event: asyncio.Event, seconds: float) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()


def _simulated(links: Sequence[Dependency]) -> list[Dependency]:
    return [(HARNESS if caller == CLIENTS else caller, callee) for caller, callee in links]


def _named(caller: str) -> str:
    return CLIENTS if caller == HARNESS else caller
