"""Emulated real-time links between Maelstrom nodes, with latency, partitions, loss and delay."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from splitbrain.harness.clusters.maelstrom.silence import heard
from splitbrain.harness.clusters.sim.link import MS_NS, Deliver, Link
from splitbrain.harness.clusters.sim.network import SimNetwork
from splitbrain.harness.contracts._layout import Delays
from splitbrain.harness.contracts.cluster import Shape
from splitbrain.harness.contracts.faults import Evidence
from splitbrain.harness.contracts.target import LineService

FAST_MS = (0.2, 2.0)
"""The range of message latencies to use if the configured latency is 0.

Simulated programs have the same default range.
"""

LINE = "line"
"""The dictionary key for a raw message line. A simulator link carries only dictionaries, so each line is sent as
`{LINE: line}`."""


class RealTime:
    """A real-time replacement for the simulator's event loop. It has only the methods that the class `Link` needs."""

    @property
    def now_ns(self) -> int:
        return time.monotonic_ns()

    def post(self, when_ns: int, call: Callable[..., object], *args: Any) -> None:
        asyncio.get_running_loop().call_later(max(0, when_ns - self.now_ns) / 1e9, call, *args)


class LineLink(Link):
    """A link that may deliver messages out of order."""

    __slots__ = ("_latency_ms",)

    def __init__(self, *args: Any, latency_ms: Callable[[], float], **more: Any) -> None:
        super().__init__(*args, **more)
        self._latency_ms = latency_ms

    def send(self, body: dict[str, Any]) -> None:
        self.sent += 1
        if self.cuts:
            self.dropped += 1
            return
        distance_ns = 0 if self._shaped else self._min_ns  # `_send_shaped` adds it
        when_ns = self._loop.now_ns + distance_ns + round(self._latency_ms() * MS_NS)
        self._loop.post(when_ns, self._send_shaped if self._shaped else self._arrive, body)


class LineNetwork(SimNetwork):
    """The capability to inject network faults into the `local` cluster."""

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        return heard(await super().mend(fault), sum(link.sent for link in self._pairs()))


def network(
    service: LineService, deliver: Mapping[str, Deliver], stream: random.Random, delays: Delays | None = None
) -> LineNetwork:
    """Creates the links between all nodes. `deliver[node]` is called with each message that arrives at `node`."""
    loop: Any = RealTime()
    make = partial(LineLink, latency_ms=latency(service, stream))
    return LineNetwork(loop, deliver, latency_ns=(0, 0), base=Shape(), stream=stream, make=make, delays=delays)


def latency(service: LineService, stream: random.Random) -> Callable[[], float]:
    """Returns a function that samples the latency of a message, in milliseconds."""
    mean_ms = service.latency_ms
    if not mean_ms:
        return lambda: stream.uniform(*FAST_MS)
    if service.distribution == "uniform":
        return lambda: stream.uniform(0, 2 * mean_ms)
    if service.distribution == "exponential":
        return lambda: stream.expovariate(1 / mean_ms)
    return lambda: mean_ms
